#include "actors/serve/deployment/error_watch.h"

#include <fmt/core.h>

#include <cmath>

namespace troupe::serve {
namespace {

constexpr std::uint64_t kMinJudged = 100;
constexpr std::chrono::hours kMaxExtension{24};

double error_rate(ErrorCounts counts) {
  std::uint64_t all = counts.successes + counts.errors;
  return all == 0 ? 0 : static_cast<double>(counts.errors) / static_cast<double>(all);
}

// The lower bound of the Wilson score interval (Wilson, 1927), so that a few failures cause no rollback.
double lowest_plausible_rate(ErrorCounts counts) {
  constexpr double kZ = 3;
  auto n = static_cast<double>(counts.successes + counts.errors);
  double p = error_rate(counts);
  double spread = kZ * std::sqrt(p * (1 - p) / n + kZ * kZ / (4 * n * n));
  return (p + kZ * kZ / (2 * n) - spread) / (1 + kZ * kZ / n);
}

}  // namespace

ErrorWatch::ErrorWatch(const RollbackRule& rule, ErrorCounts previous_version, ErrorCounts start, Time now)
    : rule_(rule),
      baseline_(error_rate(previous_version)),
      start_(start),
      end_(now + std::chrono::milliseconds(rule.window_ms)),
      has_ended_(!rule.is_enabled) {}

std::string ErrorWatch::update(ErrorCounts counts, Time now) {
  ErrorCounts since{counts.successes - start_.successes, counts.errors - start_.errors};
  std::uint64_t all = since.successes + since.errors;
  has_ended_ = has_ended_ || now >= end_ + (all >= kMinJudged ? std::chrono::hours(0) : kMaxExtension);
  if (has_ended_ || since.errors < rule_.min_errors ||
      lowest_plausible_rate(since) <= baseline_ + rule_.increase)
    return "";
  return fmt::format("failed {} of {} requests after the update; the error rate was {:.1f}% before it",
                     since.errors, all, 100 * baseline_);
}

}  // namespace troupe::serve
