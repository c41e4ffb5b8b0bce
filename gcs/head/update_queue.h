// News of actors that wait to be told, one of each: newer takes the place of older, where that stood. All
// takes constant time, however many wait: a program may spawn a million actors at once.
//
// A pure value. Owner: ClientOutbox. `State` has the member `actor`.
#pragma once

#include <cstdint>
#include <deque>
#include <unordered_map>
#include <utility>

#include "core/base/ids.h"

namespace troupe::gcs {

template <class State>
class UpdateQueue {
 public:
  bool empty() const { return states_.empty(); }
  std::size_t size() const { return states_.size(); }

  void add(State state) {
    auto [at, fresh] = place_.emplace(state.actor, taken_ + states_.size());
    if (fresh)
      states_.push_back(std::move(state));
    else
      states_[at->second - taken_] = std::move(state);
  }
  // The oldest; there is one.
  State take() {
    State state = std::move(states_.front());
    states_.pop_front();
    ++taken_;
    place_.erase(state.actor);
    return state;
  }

 private:
  std::deque<State> states_;
  std::unordered_map<ActorId, std::uint64_t> place_;  // counted from the first that was ever added
  std::uint64_t taken_ = 0;
};

}  // namespace troupe::gcs
