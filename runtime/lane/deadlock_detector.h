// Tracks the waits of a lane's actors that may be deadlocked, because a call that they caused waits for the
// same actor. A probe checks whether all actors in between are waiting too (ActorCell::waits_for). Some may
// still be running at that time, so the probe is repeated with exponential backoff until the wait ends.
//
// Owner: the lane. It requires the lane's lock.
#pragma once

#include <cstdint>
#include <vector>

#include "core/base/ids.h"

namespace troupe {

class DeadlockDetector {
 public:
  static constexpr std::int64_t kFirstPause = 500'000, kLongestPause = 1'000'000'000;  // nanoseconds

  bool empty() const { return waits_.empty(); }
  std::int64_t next() const;  // Returns the time of the next probe. Precondition: not empty.
  void add(ActorId actor, std::uint64_t call, std::int64_t now);
  // Calls ask(actor, call) for each wait that is due. `ask` returns false if the wait has ended.
  template <class Ask>
  void ask(std::int64_t now, Ask ask) {
    for (std::size_t i = 0; i < waits_.size();) {
      Wait wait = waits_[i];
      if (wait.at > now) {
        ++i;
      } else if (ask(wait.actor, wait.call)) {
        waits_[i++] = later(wait, now);
      } else {
        waits_[i] = waits_.back();
        waits_.pop_back();
      }
    }
  }

 private:
  struct Wait {
    ActorId actor;
    std::uint64_t call;  // The call that the actor waits for.
    std::int64_t at, pause;
  };
  static Wait later(Wait wait, std::int64_t now);

  std::vector<Wait> waits_;
};

}  // namespace troupe
