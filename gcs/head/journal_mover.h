// Carries out MoveJournal: it has the journal copied between two agents, and repeats that until the control
// store no longer wants it. The bytes pass through the head in pieces.
//
// Owner: HeadState. Thread: the control thread.
#pragma once

#include <kj/async.h>

#include <deque>
#include <map>
#include <string>

#include "core/base/ids.h"

namespace troupe::gcs {

class HeadState;

class JournalMover {
 public:
  explicit JournalMover(HeadState& head) : head_(head) {}

  void add(ActorId actor);
  std::string last_failure(ActorId actor) const;  // It is empty if no attempt has failed.

 private:
  static constexpr int kMaxConcurrentMoves = 4;
  struct Move {
    std::size_t attempts = 0;
    std::string failure;
  };

  void start_moves();
  kj::Promise<void> attempt(ActorId actor);
  void finish_attempt(ActorId actor);

  HeadState& head_;
  std::map<ActorId, Move> moves_;  // Each is in the queue, in an attempt, or in the pause after one.
  std::deque<ActorId> queue_;
  int running_ = 0;
};

}  // namespace troupe::gcs
