// The checks of ownership for the requests of drivers and workers.
#include <fmt/core.h>

#include "core/cluster/shared_service.h"
#include "core/control/kj_error.h"
#include "core/os/process.h"
#include "gcs/access/queue_access.h"
#include "gcs/head/servants.h"
#include "gcs/head/wire.h"

namespace troupe::gcs {

std::string SessionServant::queue_of_program() const {
  const JobRecord* job = head().core().job(job_);
  return job != nullptr ? head().core().inherited_queue(job->info) : "";
}

// An actor without resources is never refused, but it cannot choose the time limit of a queue that its user
// may not use.
std::string SessionServant::queue_for_time_limit() const {
  const std::optional<QueueTree>& queues = head().core().queues();
  if (caller().has_cluster_token() || !queues) return queue_of_program();
  auto queue = gcs::admit_to_queue(*queues, caller(), queue_of_program(), 0);
  if (!queue) queue = gcs::admit_to_queue(*queues, caller(), "", 0);
  return queue ? *queue : "";
}

Cause SessionServant::admit_actor(ActorSpec& spec) const {
  spec.user = caller().user;
  spec.queue.clear();
  const ControlStore& core = head().core();
  const JobRecord* job = core.job(job_);
  bool outlives_program = spec.durability && (spec.detached || !spec.name.empty()) && job != nullptr &&
                          !is_shared_service(job->info.environment);
  if (const std::string& why = head().options().durable_refusal; outlives_program && !why.empty()) {
    return std::make_shared<Error>(
        ErrorKind::infeasible,
        fmt::format(
            "this temporary cluster cannot keep the state of the durable actor {}, because {}; programs can "
            "share durable actors on a cluster that `troupe head` and `troupe node` have started",
            spec.name.empty() ? spec.class_name : spec.name, why));
  }
  if (caller().has_cluster_token() && !core.queues()) return nullptr;
  const GangRecord* gang = core.gang(spec.seat.gang);
  // Another user's gang may get this ID later.
  if (gang == nullptr && spec.seat.elsewhere) spec.seat = {};
  try {
    if (gang != nullptr) require_own_id(spec.seat.gang.value, "the actor's gang");
    if (core.queues() && spec.resources.empty()) spec.queue = queue_for_time_limit();
    if (!core.queues() || spec.resources.empty() || (spec.seat.gang && !spec.seat.elsewhere)) return nullptr;
    spec.queue = gang != nullptr ? gang->spec->demand.queue : admit_to_queue(queue_of_program(), 0);
  } catch (const kj::Exception& refusal) {
    return std::make_shared<Error>(error_of(refusal));
  }
  // The actors of a batch job use the memory that the job has requested.
  if (auto completed = gang == nullptr ? core.bounds_of(spec.queue).complete(spec.resources) : Result<void>();
      !completed)
    return std::make_shared<Error>(completed.error());
  auto fits = core.scheduler().check_demand({.bundles = {spec.resources}, .queue = spec.queue});
  return fits ? nullptr : std::make_shared<Error>(fits.error());
}

// To a caller without access, the actor is dead, so that calls fail instead of waiting.
void SessionServant::write_state(wire::ActorState::Builder to, const ActorState& state) const {
  const ActorRecord* actor = head().core().actor(state.actor);
  bool is_allowed = !state.spec || state.spec->user == caller().user ||
                    (actor != nullptr ? may(Access::call, *actor) : caller().is_administrator());
  if (is_allowed) return head().access().write_state(to, state, caller().user);
  std::string target = "actor " + to_string(state.actor);
  Error why = denial(target, fmt::format("{} belongs to {}, who has not shared its actors with you", target,
                                         name_of_owner(state.spec->user)));
  write(to,
        ActorState{.actor = state.actor, .phase = ActorPhase::dead, .failure = std::make_shared<Error>(why)});
}

void SessionServant::require_own_id(std::uint64_t id, const char* kind) const {
  if (caller().is_administrator()) return;
  const std::string* owner = head().access().owner_of_id(id);
  if (owner != nullptr && *owner != caller().user)
    deny(to_string(ActorId{id}), fmt::format("{} belongs to {}", kind, name_of_owner(*owner)));
}

void SessionServant::require_own_issued_id(ActorId id, const char* kind) const {
  if (caller().is_administrator()) return;
  // Another user's process may get this number later.
  if (head().core().is_future(spawner_of(id)))
    deny(to_string(id), fmt::format("{} has an ID that was never issued", kind));
  require_own_id(id.value, kind);
}

void SessionServant::require_own_group(std::uint64_t group, const std::vector<ActorId>& members) const {
  if (caller().is_administrator()) return;
  require_own_issued_id({group}, "the group");
  for (ActorId member : members) require_own_issued_id(member, "a member of the group");
  for (ActorId member : head().groups().table().members_of(group)) require_own_id(member.value, "the group");
}

}  // namespace troupe::gcs
