#include "actors/train/policy/straggler_detector.h"

#include <fmt/core.h>

#include <algorithm>

#include "troupe/train.h"

namespace troupe::train {
namespace {

constexpr double kSlow = 1.5, kSlightlySlow = 1.2;
constexpr int kSlowRanges = 5, kSlightlySlowRanges = 10;

}  // namespace

std::string describe_straggler(const Straggler& slow, const RankView& rank) {
  return fmt::format(
      "rank {} on {} (process {}) is a straggler: it takes {:.1f} times as long as the other ranks",
      slow.rank, rank.node, rank.pid, slow.times);
}

std::optional<Straggler> StragglerDetector::observe(const std::vector<double>& seconds) {
  if (seconds.size() < 2) return std::nullopt;
  streaks_.resize(seconds.size());
  std::vector<double> sorted = seconds;
  std::sort(sorted.begin(), sorted.end());
  std::size_t middle = (sorted.size() - 1) / 2;
  std::optional<Straggler> slowest;
  for (std::size_t rank = 0; rank < seconds.size(); ++rank) {
    double median_of_others = seconds[rank] > sorted[middle] ? sorted[middle] : sorted[middle + 1];
    double ratio = median_of_others > 0 ? seconds[rank] / median_of_others : 0;
    Streak& streak = streaks_[rank];
    streak.slow = ratio >= kSlow ? streak.slow + 1 : 0;
    // A single normal step range does not clear a rank that has long been slightly slow.
    streak.slightly_slow =
        std::clamp(streak.slightly_slow + (ratio >= kSlightlySlow ? 1 : -2), 0, 2 * kSlightlySlowRanges);
    bool is_straggler = streak.slow >= kSlowRanges || streak.slightly_slow >= kSlightlySlowRanges;
    if (is_straggler && (!slowest || ratio > slowest->times)) slowest = Straggler{rank, ratio};
  }
  return slowest;
}

}  // namespace troupe::train
