// One-way messages that a program has sent just before its end, to actors that live on: they wait in this
// process until their actor is found or made, so the end waits for them.
//
// Owner: the process. Any thread.
#pragma once

#include <chrono>
#include <mutex>
#include <unordered_set>

#include "core/base/ids.h"

namespace troupe {

class Lane;

class LastMessages {
 public:
  static constexpr std::chrono::seconds kTimeout{10};

  void spawned_detached(ActorId actor);
  // While the lane runs, and not on it. What has not left in time is logged; if that is to an actor which is
  // known to live on, an exit status of 0 becomes 1.
  void see_off(Lane& lane);

 private:
  bool is_detached(ActorId actor);

  std::mutex mutex_;
  std::unordered_set<ActorId> detached_;  // at most kActorsPerProcess
};

}  // namespace troupe
