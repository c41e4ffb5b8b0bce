// The requests of `troupe durable`. States pass through the head in pieces, and are not kept there.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <set>

#include "core/control/kj_error.h"
#include "core/control/recovery_wire.h"
#include "gcs/head/actor_pause.h"
#include "gcs/head/cancellation.h"
#include "gcs/head/servants.h"
#include "gcs/head/service_restore.h"
#include "gcs/head/wire.h"

namespace troupe::gcs {
namespace {

[[noreturn]] void refuse_target(ErrorKind kind, capnp::Text::Reader target, const std::string& why) {
  kj::throwFatalException(kj_exception(Error(kind, fmt::format("actor {} {}", target.cStr(), why))));
}

std::string note_on_restore(const ControlStore& core, const RestorePlan& plan, bool is_of_other_cluster) {
  std::set<std::string> notes;
  for (const SpecPtr& spec : plan.specs) {
    const ActorRecord* record = core.actor(spec->actor);
    if (record == nullptr || record->is_deleted() || !core.has_lost_home(*record)) continue;
    notes.insert(fmt::format("node {} is gone, so it has a new journal on another node{}", record->home,
                             spec->node.empty() ? "" : ", and no longer has the option node()"));
  }
  if (!plan.surplus.empty())
    notes.insert(fmt::format("children that the export does not have were deleted: {}", plan.surplus.size()));
  else if (list_service(core, plan.specs.front()->actor).size() > plan.specs.size())
    notes.insert("this export has only a part of the service, so the other actors keep their current state");
  if (is_of_other_cluster)
    notes.insert(
        "the export is from another cluster, so of the handles in it, only those of children are valid");
  return fmt::format("{}", fmt::join(notes, "; "));
}

// A single actor needs no pause, because its state is of one moment by itself.
kj::Promise<void> export_service(HeadState& head, ActorId root,
                                 wire::Admin::ExportServiceResults::Builder to) {
  auto list = [&head, root] {
    std::vector<ActorId> service = list_service(head.core(), root);
    return service.size() > 1 ? service : std::vector<ActorId>();
  };
  auto pause = std::make_shared<ActorPause>(head, list);
  auto saved = wait_for_worker(head, root).ignoreResult().then([pause] { return pause->reach(); });
  return saved.then([&head, root, to, pause]() mutable {
    std::vector<ActorId> service = list_service(head.core(), root);
    auto actors = to.initActors(static_cast<unsigned>(service.size()));
    auto states = kj::heapArrayBuilder<kj::Promise<void>>(service.size());
    for (unsigned i = 0; i < actors.size(); ++i) {
      states.add(
          export_actor(head, service[i]).then([actor = actors[i]](wire::StateSource::Client&& state) mutable {
            actor.setState(kj::mv(state));
          }));
      write(actors[i].initSpec(), *head.core().actor(service[i])->settled_spec());
    }
    return kj::joinPromises(states.finish()).then([&head, root, service, pause] {
      pause->require_intact();
      if (list_service(head.core(), root) != service)
        kj::throwFatalException(
            kj_exception(Error(ErrorKind::unavailable, "the service's children keep changing")));
    });
  });
}

}  // namespace

const ActorRecord& AdminServant::find_durable_actor(capnp::Text::Reader target) const {
  const ActorRecord& record = find_actor(text(target), Access::own);
  if (!record.spec->durability) refuse_target(ErrorKind::invalid_argument, target, "is not durable");
  if (record.is_deleted()) refuse_target(ErrorKind::not_found, target, "was deleted");
  return record;
}

kj::Promise<void> AdminServant::settleMessages(SettleMessagesContext context) {
  allow_cancellation(context);
  auto running = wait_for_worker(head(), find_durable_actor(context.getParams().getTarget()).spec->actor);
  return running.then([this, context](wire::JobClient::Client&& worker) mutable {
    auto params = context.getParams();
    const ActorRecord& record = find_durable_actor(params.getTarget());
    auto request = worker.settleMessagesRequest();
    audit(params.getDiscards() ? "discard messages" : "retry messages",
          "actor " + to_string(record.spec->actor), record.spec->full_name());
    request.initOf().setActor(record.spec->actor.value);
    request.getOf().setIncarnation(record.incarnation);
    request.setDiscards(params.getDiscards());
    return request.send().ignoreResult();
  });
}

kj::Promise<void> AdminServant::exportService(ExportServiceContext context) {
  allow_cancellation(context);
  const ActorSpec& spec = *find_durable_actor(context.getParams().getTarget()).spec;
  audit("export state", "actor " + to_string(spec.actor), spec.full_name());
  context.getResults().setCluster(text(head().cluster_id()));
  return repeat_while_changing(head(), [this, root = spec.actor, context]() mutable {
    return export_service(head(), root, context.getResults());
  });
}

// The file may have been edited, so the child is checked like a spawn.
void AdminServant::admit_recreated_child(ActorSpec& spec) const {
  if (caller().is_administrator()) return;
  const std::string* owner = head().access().owner_of_id(spec.actor.value);
  if (head().core().is_future(spawner_of(spec.actor)) || (owner != nullptr && *owner != caller().user))
    deny("actor " + to_string(spec.actor),
         "only an administrator can restore a child whose ID was never yours");
  if (head().core().queues()) spec.queue = spec.resources.empty() ? "" : admit_to_queue(spec.queue, 0);
}

kj::Promise<void> AdminServant::restoreService(RestoreServiceContext context) {
  head().refuse_if_overloaded();
  auto params = context.getParams();
  const ControlStore& core = head().core();
  const ActorRecord& root = find_durable_actor(params.getTarget());
  for (ActorId actor : list_service(core, root.spec->actor)) {
    if (core.actor(actor)->upgrade)
      refuse_target(ErrorKind::unavailable, params.getTarget(), "is being upgraded or restored");
  }
  std::vector<SpecPtr> exported;
  std::vector<wire::StateSource::Client> states;
  for (auto actor : params.getActors()) {
    exported.emplace_back(actor.hasSpec() ? read(actor.getSpec()) : nullptr);
    states.push_back(actor.getState());
  }
  if (exported.empty())
    refuse_target(ErrorKind::invalid_argument, params.getTarget(), "needs an exported state");
  auto plan = plan_restore(core, root, exported);
  if (!plan) refuse_target(plan.error().kind, params.getTarget(), plan.error().message);
  for (SpecPtr& spec : plan->specs) {
    if (const ActorRecord* record = core.actor(spec->actor); record != nullptr && !record->is_deleted())
      continue;
    auto admitted = std::make_shared<ActorSpec>(*spec);
    admit_recreated_child(*admitted);
    spec = std::move(admitted);
  }
  audit("restore state", "actor " + to_string(root.spec->actor), root.spec->full_name());
  const std::string cluster = text(params.getCluster());
  context.getResults().setNote(
      text(note_on_restore(core, *plan, !cluster.empty() && cluster != head().cluster_id())));
  allow_cancellation(context);
  return std::make_shared<ServiceRestore>(head(), std::move(*plan), std::move(states))
      ->run(read_consent(params.getConsent()));
}

ServiceRestore& SessionServant::find_restore(ActorId actor) const {
  auto restore = head().restores().find(actor);
  if (restore != head().restores().end()) return *restore->second;
  kj::throwFatalException(
      kj_exception(Error(ErrorKind::not_found, "the command that restores its state has exited")));
}

kj::Promise<void> SessionServant::stateToRestore(StateToRestoreContext context) {
  ActorId actor{context.getParams().getActor()};
  std::uint32_t incarnation = context.getParams().getIncarnation();
  if (!is_current(actor, incarnation)) return not_current(actor, incarnation);
  context.getResults().setSource(find_restore(actor).begin_loading(actor));
  return kj::READY_NOW;
}

kj::Promise<void> SessionServant::mayRestore(MayRestoreContext context) {
  auto of = context.getParams().getOf();
  ActorId actor{of.getActor()};
  if (!is_current(actor, of.getIncarnation())) return not_current(actor, of.getIncarnation());
  allow_cancellation(context);
  return find_restore(actor).wait_to_commit(actor);
}

kj::Promise<void> AdminServant::resume(ResumeContext context) {
  head().refuse_if_overloaded();
  const ActorSpec& spec = *find_durable_actor(context.getParams().getTarget()).spec;
  audit("resume", "actor " + to_string(spec.actor), spec.full_name());
  return head().ask([&](RequestId request) { return ResumeActor{request, spec.actor}; }).ignoreResult();
}

kj::Promise<void> AdminServant::deleteState(DeleteStateContext context) {
  head().refuse_if_overloaded();
  const ActorSpec& spec = *find_durable_actor(context.getParams().getTarget()).spec;
  audit("delete state", "actor " + to_string(spec.actor), spec.full_name());
  return head().ask([&](RequestId request) { return Kill{request, spec.actor, true}; }).ignoreResult();
}

}  // namespace troupe::gcs
