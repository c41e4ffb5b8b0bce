// Which rank holds up the others. Pure.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

namespace troupe::train {

struct Straggler {
  std::size_t rank = 0;
  double times = 0;  // as long as the others, for the same work
  bool operator==(const Straggler&) const = default;
};

class StragglerDetector {
 public:
  // After each stretch, with the seconds that each rank has computed for a sample. A rank is slow after
  // five consecutive stretches at 1.5 times the median of the others, or after about ten at 1.2 times.
  std::optional<Straggler> look(const std::vector<double>& seconds);

 private:
  struct Streak {
    int slow = 0, slightly_slow = 0;
  };
  std::vector<Streak> streaks_;  // By rank.
};

}  // namespace troupe::train
