// Shortens a list of jobs to one row for each array. It is pure.
#pragma once

#include <array>
#include <map>
#include <vector>

#include "gcs/jobs/records.h"

namespace troupe::gcs {

using StateCounts = std::array<std::uint32_t, static_cast<std::size_t>(JobState::stopped) + 1>;

// `jobs` is sorted by ID. Of each array, it keeps the job whose reason says the most: the first that waits,
// or else the first that has failed. It drops an array whose ID is at most `after_id`, as the previous page
// had it. Returns the counts by the IDs of the arrays.
std::map<JobId, StateCounts> fold_arrays(std::vector<const BatchJob*>& jobs, JobId after_id);

}  // namespace troupe::gcs
