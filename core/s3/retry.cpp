#include "core/s3/retry.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <random>
#include <thread>

#include "core/base/backoff.h"
#include "core/s3/response.h"

namespace troupe::s3 {
namespace {

constexpr double kFirstPauseMs = 250;
constexpr double kFirstThrottledPauseMs = 1000;
constexpr double kMaxPauseMs = 20'000;

// Forked workers would share the state of a seeded generator, and would then retry in step.
double draw_jitter() {
  std::random_device device;
  return std::uniform_real_distribution<double>(0, 1)(device);
}

}  // namespace

Result<RetryPolicy> find_retry_policy(const Variables& variable, const Profile& profile) {
  RetryPolicy policy;
  Setting attempts = find_setting(variable, {"AWS_MAX_ATTEMPTS"}, profile, "max_attempts");
  if (attempts.value.empty()) return policy;
  const char* end = attempts.value.data() + attempts.value.size();
  auto [rest, error] = std::from_chars(attempts.value.c_str(), end, policy.max_attempts);
  if (error != std::errc() || rest != end || policy.max_attempts < 1)
    return invalid_setting(attempts, "an integer from 1 to 2147483647");
  return policy;
}

std::optional<std::chrono::milliseconds> retry_pause(const RetryPolicy& policy, const RetryState& state,
                                                     double jitter) {
  if (state.attempts >= policy.max_attempts || state.elapsed >= policy.max_time) return std::nullopt;
  double first = state.is_throttled ? kFirstThrottledPauseMs : kFirstPauseMs;
  double ceiling = Backoff(first, kMaxPauseMs).delay_after(state.attempts);
  std::chrono::milliseconds pause(std::lround(ceiling * jitter));
  return std::min(pause, policy.max_time - state.elapsed);
}

Result<Answer> with_retries(const RetryPolicy& policy, const std::function<Result<Answer>()>& attempt) {
  std::chrono::steady_clock::time_point first_failure;
  for (int attempts = 1;; ++attempts) {
    Result<Answer> answer = attempt();
    if (answer) answer->is_repeated = attempts > 1;
    Outcome outcome = answer ? classify(*answer) : Outcome::transient;
    if (outcome != Outcome::transient && outcome != Outcome::throttled) return answer;
    auto now = std::chrono::steady_clock::now();
    if (attempts == 1) first_failure = now;
    auto elapsed = std::chrono::duration_cast<std::chrono::milliseconds>(now - first_failure);
    auto pause = retry_pause(policy, {attempts, elapsed, outcome == Outcome::throttled}, draw_jitter());
    if (!pause) return answer;
    std::this_thread::sleep_for(*pause);
  }
}

}  // namespace troupe::s3
