// Waits of a lane's actors that may never end: a call that they have led to waits for the same actor. A probe
// finds out whether all in between wait too (ActorCell::waits_for). Some may have been running still when it
// came by, so each is asked again, soon at first and then ever less often, for as long as it waits.
//
// Owner: the lane. Under the baton only.
#pragma once

#include <cstdint>
#include <vector>

#include "core/base/ids.h"

namespace troupe {

class DeadlockDetector {
 public:
  static constexpr std::int64_t kFirstPause = 500'000, kLongestPause = 1'000'000'000;  // nanoseconds

  bool empty() const { return waits_.empty(); }
  std::int64_t next() const;  // when somebody is to be asked; precondition: not empty
  void add(ActorId actor, std::uint64_t call, std::int64_t now);
  // Calls ask(actor, call) for each whose time has come; false: that wait has ended.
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
    std::uint64_t call;  // that it waits for
    std::int64_t at, pause;
  };
  static Wait later(Wait wait, std::int64_t now);

  std::vector<Wait> waits_;
};

}  // namespace troupe
