// The requests of `troupe durable`. States pass through the head in pieces, and are not kept there.
#include <fmt/format.h>

#include "core/control/kj_error.h"
#include "core/control/recovery_wire.h"
#include "gcs/head/cancellation.h"
#include "gcs/head/servants.h"
#include "gcs/head/wire.h"

namespace troupe::gcs {
namespace {

[[noreturn]] void refuse_target(ErrorKind kind, capnp::Text::Reader target, const std::string& why) {
  kj::throwFatalException(kj_exception(Error(kind, fmt::format("actor {} {}", target.cStr(), why))));
}

std::string note_on_restore(const ControlStore& core, const ActorRecord& record) {
  std::vector<std::string> notes;
  if (core.has_lost_home(record)) {
    notes.push_back(fmt::format("node {} is gone, so it has a new journal on another node{}", record.home,
                                record.spec->node.empty() ? "" : ", and no longer has the option node()"));
  }
  auto is_child = [&](ActorId follower) { return core.actor(follower)->spec->partitioning.index == 0; };
  if (std::ranges::any_of(core.followers_of(record.spec->actor), is_child))
    notes.emplace_back("an export does not include durable children, so those keep their current state");
  return fmt::format("{}", fmt::join(notes, "; "));
}

}  // namespace

const ActorRecord& AdminServant::find_durable_actor(capnp::Text::Reader target) const {
  const ActorRecord& record = find_actor(text(target), Access::own);
  if (!record.spec->durability) refuse_target(ErrorKind::invalid_argument, target, "is not durable");
  if (record.is_deleted()) refuse_target(ErrorKind::not_found, target, "was deleted");
  return record;
}

kj::Promise<void> AdminServant::wait_for_start(capnp::Text::Reader target) {
  constexpr auto kStartTimeout = 30 * kj::SECONDS;
  ActorId actor = find_durable_actor(target).spec->actor;
  auto started =
      head().ask([actor](RequestId request) { return Resolve{request, {}, actor}; }).ignoreResult();
  return started.exclusiveJoin(head().timer().afterDelay(kStartTimeout));
}

wire::JobClient::Client AdminServant::running_worker(capnp::Text::Reader target) {
  const ActorRecord& record = find_durable_actor(target);
  if (record.is_stopped)
    refuse_target(ErrorKind::actor_died, target, "is stopped; run `troupe durable resume` first");
  ClientOutbox* worker = record.phase == ActorPhase::alive ? head().client(record.process) : nullptr;
  if (worker == nullptr) {
    std::string reason = head().core().waiting_reason(record);
    refuse_target(ErrorKind::unavailable, target,
                  "is not running: " + (reason.empty() ? "it is starting" : reason));
  }
  return worker->client();
}

kj::Promise<void> AdminServant::settleMessages(SettleMessagesContext context) {
  allow_cancellation(context);
  return wait_for_start(context.getParams().getTarget()).then([this, context]() mutable {
    auto params = context.getParams();
    const ActorRecord& record = find_durable_actor(params.getTarget());
    auto request = running_worker(params.getTarget()).settleMessagesRequest();
    audit(params.getDiscards() ? "discard messages" : "retry messages",
          "actor " + to_string(record.spec->actor), record.spec->full_name());
    request.initOf().setActor(record.spec->actor.value);
    request.getOf().setIncarnation(record.incarnation);
    request.setDiscards(params.getDiscards());
    return request.send().ignoreResult();
  });
}

kj::Promise<void> AdminServant::exportState(ExportStateContext context) {
  allow_cancellation(context);
  return wait_for_start(context.getParams().getTarget()).then([this, context] {
    return export_running(context);
  });
}

kj::Promise<void> AdminServant::export_running(ExportStateContext context) {
  auto target = context.getParams().getTarget();
  const ActorRecord& record = find_durable_actor(target);
  auto request = running_worker(target).exportStateRequest();
  audit("export state", "actor " + to_string(record.spec->actor), record.spec->full_name());
  request.initOf().setActor(record.spec->actor.value);
  request.getOf().setIncarnation(record.incarnation);
  return request.send().then(
      [context](auto&& response) mutable { context.getResults().setSource(response.getSource()); });
}

kj::Promise<void> AdminServant::restoreState(RestoreStateContext context) {
  head().refuse_if_overloaded();
  auto params = context.getParams();
  const ActorRecord& record = find_durable_actor(params.getTarget());
  ActorId actor = record.spec->actor;
  if (record.upgrade)
    refuse_target(ErrorKind::unavailable, params.getTarget(), "is being upgraded or restored");
  audit("restore state", "actor " + to_string(actor), record.spec->full_name());
  context.getResults().setNote(text(note_on_restore(head().core(), record)));
  head().restores().insert_or_assign(actor, PendingRestore{params.getSource()});
  auto forget = kj::defer([weak = head_, actor] {
    if (auto head = weak.lock()) head->restores().erase(actor);
  });
  allow_cancellation(context);
  auto done = head().ask(
      [&](RequestId request) { return RestoreState{request, actor, read_consent(params.getConsent())}; });
  return done.ignoreResult().attach(kj::mv(forget));
}

kj::Promise<void> SessionServant::stateToRestore(StateToRestoreContext context) {
  ActorId actor{context.getParams().getActor()};
  std::uint32_t incarnation = context.getParams().getIncarnation();
  if (!is_current(actor, incarnation)) return not_current(actor, incarnation);
  auto restore = head().restores().find(actor);
  if (restore == head().restores().end())
    return kj_exception(Error(ErrorKind::not_found, "the command that restores its state has exited"));
  context.getResults().setSource(restore->second.source);
  return kj::READY_NOW;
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
