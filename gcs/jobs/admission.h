// Decides whether the head accepts a submission. These functions are pure and thread-safe.
#pragma once

#include <cstdint>
#include <vector>

#include "core/base/error.h"
#include "gcs/jobs/records.h"

namespace troupe::gcs {

inline constexpr std::size_t kMaxArraySize = 50'000;

// Fails with invalid_argument.
Result<void> check_submission(const JobSpec& spec, const std::vector<std::uint32_t>& array_indexes);
// Gives a job without a time limit the default of its queue, or else the maximum. Fails with invalid_argument
// if its own limit exceeds that maximum.
Result<void> apply_time_limit(JobSpec& spec, const QueueTree& tree);

}  // namespace troupe::gcs
