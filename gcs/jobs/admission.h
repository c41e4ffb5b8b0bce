// Decides whether the head accepts a submission. These functions are pure and thread-safe.
#pragma once

#include <cstdint>
#include <vector>

#include "core/base/error.h"
#include "gcs/jobs/records.h"
#include "gcs/queue/bounds.h"

namespace troupe::gcs {

inline constexpr std::size_t kMaxArraySize = 50'000;

// Fails with invalid_argument.
Result<void> check_submission(const JobSpec& spec, const std::vector<std::uint32_t>& array_indexes);
// Gives the job the defaults of its queue. Fails with invalid_argument if it asks for more than the queue
// allows.
Result<void> apply_bounds(JobSpec& spec, const QueueBounds& bounds);

}  // namespace troupe::gcs
