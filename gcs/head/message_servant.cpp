// The requests about one-way messages that have not arrived.
#include "core/cluster/wire.h"
#include "core/control/kj_error.h"
#include "gcs/head/cancellation.h"
#include "gcs/head/servants.h"
#include "gcs/head/wire.h"

namespace troupe::gcs {
namespace {

std::string reason_from(capnp::Text::Reader why) {
  constexpr std::size_t kMaxReasonBytes = 2000;
  return text(why).substr(0, kMaxReasonBytes);
}

// Returns the workers that host an actor which ends with the job.
std::vector<ProcessId> ending_workers(const ControlStore& core, JobId job) {
  std::vector<ProcessId> workers;
  auto ends = [&](const ActorRecord& actor) {
    return actor.phase == ActorPhase::alive && !core.outlives_job(actor);
  };
  for (const auto& [node, there] : core.job(job)->nodes) {
    for (ProcessId id : core.node(node)->processes)
      if (core.process(id)->job == job && core.process(id)->hosted.any(ends)) workers.push_back(id);
  }
  return workers;
}

bool has_state_after(const ControlStore& core, ActorId id, JobId job) {
  const ActorRecord* actor = core.actor(id);
  if (actor == nullptr || actor->is_deleted()) return false;
  bool is_kept =
      actor->spec->durability && !(actor->spec->name.empty() && core.leader_of(*actor).spec->name.empty());
  return actor->job != job || is_kept || core.outlives_job(*actor);
}

}  // namespace

kj::Promise<void> SessionServant::keptMessages(KeptMessagesContext context) {
  auto params = context.getParams();
  ActorId actor{params.getOf().getActor()};
  std::uint32_t incarnation = params.getOf().getIncarnation();
  if (is_current(actor, incarnation))
    head().message_reports().set_kept(actor, {incarnation, params.getCount(), reason_from(params.getWhy())});
  return kj::READY_NOW;
}

kj::Promise<void> SessionServant::lostMessages(LostMessagesContext context) {
  head().message_reports().add_loss(job_, reason_from(context.getParams().getWhy()));
  return kj::READY_NOW;
}

kj::Promise<void> SessionServant::endsWithJob(EndsWithJobContext context) {
  // The head may not have received the spawn of an actor that it does not know.
  ActorId actor{context.getParams().getActor()};
  context.getResults().setEnds(head().core().actor(actor) != nullptr &&
                               !has_state_after(head().core(), actor, job_));
  return kj::READY_NOW;
}

kj::Promise<void> SessionServant::pendingMessages(PendingMessagesContext context) {
  constexpr auto kWorkerTimeout = 1 * kj::SECONDS;
  if (head().core().job(job_) == nullptr) return kj::READY_NOW;
  auto all = std::make_shared<PendingMessages>();
  kj::Vector<kj::Promise<void>> asked;
  for (ProcessId process : ending_workers(head().core(), job_)) {
    ClientOutbox* worker = head().client(process);
    if (worker == nullptr) continue;
    asked.add(worker->client().pendingMessagesRequest().send().then(
        [all](auto&& response) { all->add(read_pending_messages(response.getPending())); },
        [](kj::Exception&&) {}));
  }
  allow_cancellation(context);
  auto answered =
      kj::joinPromises(asked.releaseAsArray()).exclusiveJoin(head().timer().afterDelay(kWorkerTimeout));
  return answered.then([this, context, all]() mutable {
    all->drop_receivers_if([this](ActorId actor) { return !has_state_after(head().core(), actor, job_); });
    write_pending_messages(context.getResults().initPending(), *all);
    context.getResults().setLoss(text(head().message_reports().first_loss(job_)));
  });
}

}  // namespace troupe::gcs
