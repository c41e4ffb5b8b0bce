// Detects a rank that delays the others. Pure.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

namespace troupe::train {

struct Straggler {
  std::size_t rank = 0;
  double times = 0;  // Its time for the same work, relative to the others.
  bool operator==(const Straggler&) const = default;
};

struct RankView;
std::string describe_straggler(const Straggler& slow, const RankView& rank);

class StragglerDetector {
 public:
  // Takes each rank's seconds per sample in one step range. A rank is a straggler after five consecutive
  // ranges at 1.5 times the median of the others, or after about ten at 1.2 times.
  std::optional<Straggler> observe(const std::vector<double>& seconds);

 private:
  struct Streak {
    int slow = 0, slightly_slow = 0;
  };
  std::vector<Streak> streaks_;  // By rank.
};

}  // namespace troupe::train
