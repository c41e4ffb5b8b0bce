// Delays a driver's exit for its last one-way messages to actors that outlive it. Such messages stay in this
// process until their actor has been located or created.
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
  void spawned_detached(ActorId actor);
  // Call it from another thread while the lane runs. Messages that are not sent in time are logged. If their
  // actor is known to outlive the driver, an exit status of 0 becomes 1.
  void flush(Lane& lane);

 private:
  bool is_detached(ActorId actor);

  std::mutex mutex_;
  std::unordered_set<ActorId> detached_;  // at most kActorsPerProcess
};

}  // namespace troupe
