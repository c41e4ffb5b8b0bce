// Orders external effects after writes to the store. The changes of one turn of the event loop form one
// batch, and the resulting replies, commands and notifications wait until that batch is durable.
//
// Owner: HeadState, which executes the due actions. Thread: the control thread. Responses of the store after
// destruction are ignored. A failed batch is retried together with all newer changes. Its requests are
// rejected, and its commands wait for the retry.
#pragma once

#include <kj/async.h>
#include <kj/time.h>

#include <deque>
#include <set>
#include <utility>
#include <vector>

#include "gcs/control_store/control_store.h"
#include "gcs/store/store.h"

namespace troupe::gcs {

class HeadState;

class Turns {
 public:
  Turns(HeadState& head, ControlStore& core, Store& store);

  void begin();                 // Call it once the control store is restored.
  void take(Actions& actions);  // Executes the actions that need not wait for a batch.
  void write_batch();           // Ends the turn, unless an earlier batch is in flight.

  bool nothing_waits() const { return waiting_.empty(); }
  std::size_t waiting_replies() const { return waiting_replies_; }
  bool loss_waits(NodeId node) const;  // The node's loss is not durable yet.
  // Returns whether the store has recently confirmed that no other head has taken over. A head that is cut
  // off from a shared store must not keep the nodes for which another head is waiting.
  bool sure() const;

 private:
  using Key = std::pair<Table, std::uint64_t>;

  Batch encode_changes(const std::vector<Key>& keys);
  void written(Turn turn, const std::vector<Key>& keys, const Result<void>& result);
  void release(Turn turn, const Result<void>& result);
  void write_again(const std::vector<Key>& keys);
  kj::Promise<void> watch_ownership();

  HeadState& head_;
  ControlStore& core_;
  Store& store_;
  Turn turn_ = 1;  // The turn to which new changes belong.
  Turn durable_ = 0;
  bool writing_ = false;
  std::set<Key> dirty_;
  std::deque<Action> waiting_;  // The actions that wait for a batch, in order.
  std::size_t waiting_replies_ = 0;
  std::set<ActorId> journals_;                             // The actors that may have a journal in the store.
  kj::TimePoint confirmed_ = kj::origin<kj::TimePoint>();  // When the last confirmed write was sent.
};

}  // namespace troupe::gcs
