// Delays a driver's exit for the last calls and one-way messages from it and its workers to
// actors whose state outlives it. They stay in their senders until their actor has been located or created.
//
// Owner: the process. Any thread.
#pragma once

#include <mutex>
#include <unordered_set>

#include "core/base/ids.h"
#include "core/cluster/pending_messages.h"

namespace troupe {

class Participant;

class LastMessages {
 public:
  void outlives_driver(ActorId actor);  // It concerns an actor that this process has spawned.
  // Call it from another thread while the lanes run. Those that cannot be sent are logged, and an
  // exit status of 0 becomes 1.
  void flush(Participant& participant);

 private:
  PendingMessages flush_own(Participant& participant);

  std::mutex mutex_;
  std::unordered_set<ActorId> outliving_;  // at most kActorsPerProcess
};

}  // namespace troupe
