// One run of `troupe durable restore`. Each actor of the service restarts and loads its exported state. They
// replace their journals together, so no restored actor meets one that still has its later state, and a state
// that cannot be loaded changes nothing.
//
// Owner: the command's request, and HeadState::restores() while that lasts. Thread: the control thread.
#pragma once

#include <kj/async.h>
#include <kj/time.h>

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "core/protocol/cluster.capnp.h"
#include "gcs/control_store/restore_plan.h"

namespace troupe::gcs {

class HeadState;

class ServiceRestore : public std::enable_shared_from_this<ServiceRestore> {
 public:
  // `states` are in the order of the plan.
  ServiceRestore(HeadState& head, RestorePlan plan, std::vector<wire::StateSource::Client> states);

  // Rejects with the first failure, after all actors have finished. Dropping the promise ends the restore.
  kj::Promise<void> run(Consent consent);

  // These two are for the new incarnations.
  wire::StateSource::Client begin_loading(ActorId actor);
  kj::Promise<void> wait_to_commit(ActorId actor);

 private:
  kj::Promise<void> restore_actor(const SpecPtr& spec, Consent consent);
  kj::Promise<void> when_loaded();
  void delete_surplus();
  kj::Promise<void> when_surplus_is_gone();

  HeadState& head_;
  RestorePlan plan_;
  std::map<ActorId, wire::StateSource::Client> states_;
  std::set<ActorId> started_, loaded_;
  std::size_t restored_ = 0;
  kj::TimePoint progress_;  // When an actor last started, received a piece or loaded.
  std::optional<Error> failure_;
  kj::ForkedPromise<void> may_commit_ = nullptr;
};

}  // namespace troupe::gcs
