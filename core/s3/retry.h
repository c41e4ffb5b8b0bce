// Retries requests with exponential backoff and full jitter. The functions keep no state and are thread-safe.
#pragma once

#include <chrono>
#include <functional>
#include <optional>

#include "core/base/error.h"
#include "core/s3/profile.h"
#include "core/s3/transfer.h"

namespace troupe::s3 {

struct RetryPolicy {
  int max_attempts = 8;  // Includes the first attempt.
  // No attempt starts later than this after the first failure. The first attempt does not count, because a
  // large upload can take any time.
  std::chrono::milliseconds max_time = std::chrono::minutes(2);
};

// Reads AWS_MAX_ATTEMPTS or the profile's max_attempts. Fails with invalid_argument. Pure.
Result<RetryPolicy> find_retry_policy(const Variables& variable, const Profile& profile);

struct RetryState {
  int attempts = 1;                      // The number of attempts that have failed.
  std::chrono::milliseconds elapsed{0};  // The time since the first failure.
  bool is_throttled = false;
};

// Returns the pause before the next attempt, or nothing to give up. `jitter` is from 0 to 1. Pure.
std::optional<std::chrono::milliseconds> retry_pause(const RetryPolicy& policy, const RetryState& state,
                                                     double jitter);

// Repeats `attempt` while it fails or its response is transient or throttled, and returns its last result.
// Sleeps between attempts.
Result<Answer> with_retries(const RetryPolicy& policy, const std::function<Result<Answer>()>& attempt);

}  // namespace troupe::s3
