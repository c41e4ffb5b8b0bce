// A queue of pending actor updates with one entry per actor: a newer update replaces the older one in place.
// All operations take constant time, because a program may spawn a million actors at once.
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
  // Removes and returns the oldest update. The queue must not be empty.
  State take() {
    State state = std::move(states_.front());
    states_.pop_front();
    ++taken_;
    place_.erase(state.actor);
    return state;
  }

 private:
  std::deque<State> states_;
  std::unordered_map<ActorId, std::uint64_t> place_;  // Counted from the first entry that was ever added.
  std::uint64_t taken_ = 0;
};

}  // namespace troupe::gcs
