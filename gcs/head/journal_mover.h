// Carries out MoveJournal: it copies the journal to another node, or else to the store, and repeats that
// until the control store no longer wants it. The bytes pass through the head in pieces.
//
// Owner: HeadState. Thread: the control thread.
#pragma once

#include <kj/async.h>

#include <deque>
#include <map>
#include <string>

#include "core/protocol/cluster.capnp.h"
#include "gcs/control_store/events.h"
#include "gcs/control_store/records.h"

namespace troupe::gcs {

class HeadState;

void write_journal_location(wire::JournalOnNode::Builder to, const HeadState& head,
                            const ActorRecord& record);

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
  kj::Promise<void> copy_to_store(const JournalMoved& move, wire::JournalContents::Reader contents);
  void finish_attempt(ActorId actor);

  HeadState& head_;
  std::map<ActorId, Move> moves_;  // Each is in the queue, in an attempt, or in the pause after one.
  std::deque<ActorId> queue_;
  int running_ = 0;
};

}  // namespace troupe::gcs
