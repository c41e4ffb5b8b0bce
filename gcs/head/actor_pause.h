// Pauses several durable actors between two calls, so that their states are of one moment. An actor whose
// method waits for a paused one cannot pause. The others then serve again, and it is paused before them.
//
// Owner: one attempt at an export or a backup, which keeps it alive for its promises. The actors serve again
// when it is destroyed, or when the head exits. Thread: the control thread.
#pragma once

#include <kj/async.h>
#include <kj/time.h>

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "core/protocol/cluster.capnp.h"
#include "gcs/control_store/records.h"

namespace troupe::gcs {

class HeadState;

std::string describe_actor(const ActorSpec& spec);  // Returns "actor" and its name, or else its ID.

// Returns the worker once the durable actor runs. Rejects if it is stopped or does not start.
kj::Promise<wire::JobClient::Client> wait_for_worker(HeadState& head, ActorId actor);
// Returns the state of a running actor (runtime/durable/state_file.h). Errors name the actor.
kj::Promise<wire::StateSource::Client> export_actor(HeadState& head, ActorId actor);

// Repeats `attempt` for a while if it fails because an actor or a node has changed meanwhile.
kj::Promise<void> repeat_while_changing(HeadState& head, const std::function<kj::Promise<void>()>& attempt);

class ActorPause {
 public:
  // Returns the actors, each after its owner. It is called repeatedly, because methods may spawn more.
  using ListActors = std::function<std::vector<ActorId>()>;

  ActorPause(HeadState& head, ListActors list);

  kj::Promise<void> reach();  // Resolves when all of them are paused.
  bool holds(ActorId actor) const { return holds_.contains(actor); }
  void require_intact() const;  // Throws unavailable if one of them may have served a call since then.

 private:
  struct Hold;
  kj::Promise<void> pause(ActorId actor, Hold& hold);
  void put_first(const std::vector<ActorId>& group);

  HeadState& head_;
  ListActors list_;
  kj::TimePoint deadline_;
  kj::Duration timeout_ = 100 * kj::MILLISECONDS;  // It doubles, so that long methods can finish too.
  std::map<ActorId, int> ranks_;                   // Lower ranks are paused first.
  int first_rank_ = 0;
  std::map<ActorId, std::shared_ptr<Hold>> holds_;
};

}  // namespace troupe::gcs
