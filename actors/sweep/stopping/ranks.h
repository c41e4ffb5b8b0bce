// Tracks the best trials of a set with two heaps. The set and the number of best trials can only grow.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <functional>
#include <limits>
#include <utility>
#include <vector>

namespace troupe::sweep {

using Placed = std::pair<double, std::uint32_t>;  // A loss and a trial. Ties go to the earlier trial.

inline double loss_or_worst(double loss) {
  return std::isnan(loss) ? std::numeric_limits<double>::infinity() : loss;
}

class Ranks {
 public:
  void add(Placed one) {
    if (!best_.empty() && one < best_.front()) {
      push(best_, one, std::less<>{});
      one = pop(best_, std::less<>{});
    }
    push(rest_, one, std::greater<>{});
  }
  // Raises the number of best trials to `count`, or to the size of the set. It never decreases.
  void keep(std::size_t count) {
    while (best_.size() < count && !rest_.empty()) push(best_, pop(rest_, std::greater<>{}), std::less<>{});
  }
  std::size_t size() const { return best_.size() + rest_.size(); }
  bool has_best() const { return !best_.empty(); }
  const Placed& last_of_best() const { return best_.front(); }
  const Placed& first_of_rest() const { return rest_.front(); }

 private:
  template <class Order>
  static void push(std::vector<Placed>& heap, Placed one, Order order) {
    heap.push_back(one);
    std::push_heap(heap.begin(), heap.end(), order);
  }
  template <class Order>
  static Placed pop(std::vector<Placed>& heap, Order order) {
    std::pop_heap(heap.begin(), heap.end(), order);
    Placed one = heap.back();
    heap.pop_back();
    return one;
  }
  std::vector<Placed> best_, rest_;  // Heaps, with the worst of the best and the best of the rest on top.
};

}  // namespace troupe::sweep
