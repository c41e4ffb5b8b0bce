// The head's calls that the observer handles (core/protocol/telemetry.capnp).
#include "core/control/kj_error.h"
#include "core/telemetry/wire.h"
#include "gcs/head/job_wire.h"
#include "gcs/head/servants.h"
#include "gcs/head/views.h"
#include "gcs/head/wire.h"
#include "gcs/observer/actor_search.h"

namespace troupe::gcs {
namespace {

Observer& observer_of(HeadState& head) {
  if (head.observer() == nullptr)
    kj::throwFatalException(kj_exception(Error(ErrorKind::unavailable, "this head has no observer")));
  return *head.observer();
}

Query query_of(wire::Search::Reader from) {
  return {from.getWords(), from.getState(),     from.getNode(), from.getSort(),
          from.getJob(),   from.getSinceUnix(), from.getSkip(), from.getLimit()};
}

}  // namespace

kj::Promise<void> MembershipServant::observe(ObserveContext context) {
  auto update = telemetry::read_report(context.getParams().getReport());
  context.getResults().setRecordMs(observer_of(head()).report(node_, std::move(update), head().now()));
  return kj::READY_NOW;
}

kj::Promise<void> SessionServant::observe(ObserveContext context) {
  auto update = telemetry::read_report(context.getParams().getReport());
  context.getResults().setRecordMs(
      observer_of(head()).report(process_, {caller().user, job_.value}, std::move(update), head().now()));
  return kj::READY_NOW;
}

kj::Promise<void> AdminServant::changes(ChangesContext context) {
  context.getResults().setTables(head().core().events());
  context.getResults().setReports(observer_of(head()).boards().version());
  return kj::READY_NOW;
}

kj::Promise<void> AdminServant::findActors(FindActorsContext context) {
  const Observer& observer = observer_of(head());
  FoundActors found =
      find_actors(head().core(), observer, query_of(context.getParams().getSearch()), visibility());
  auto list = context.getResults().initActors(found.page.size());
  for (unsigned i = 0; i < list.size(); ++i) {
    const ActorRecord& actor = *found.page[i];
    view_actor(head().core(), actor, caller().user, list[i].initView());
    list[i].setCpu(observer.use_of(actor).cpu);
    list[i].setMemory(observer.use_of(actor).memory);
    list[i].setSinceUnix((actor.phase == ActorPhase::alive ? actor.alive_since : actor.history.failed_at) /
                         1000);
  }
  context.getResults().setTotal(found.total);
  return kj::READY_NOW;
}

kj::Promise<void> AdminServant::findJobs(FindJobsContext context) {
  const ControlStore& core = head().core();
  std::vector<JobId> jobs = listed_jobs(core);
  auto list = context.getResults().initJobs(jobs.size());
  unsigned i = 0;
  for (JobId id : jobs) {
    auto to = list[i++];
    view_job_for_caller(id, to.initView());
    to.setUser(text(core.user_of(id)));
    to.setCommand(text(may(Access::read, id) ? command_of(core, id) : kPrivateText));
    to.setCost(observer_of(head()).cost_of(id));
  }
  return kj::READY_NOW;
}

kj::Promise<void> AdminServant::events(EventsContext context) {
  context.getResults().setJson(
      text(observer_of(head()).events().find(query_of(context.getParams().getSearch()), visibility())));
  return kj::READY_NOW;
}

kj::Promise<void> AdminServant::notes(NotesContext context) {
  auto asked = context.getParams();
  context.getResults().setJson(
      text(observer_of(head()).boards().read(asked.getBoard(), asked.getSince(), visibility())));
  return kj::READY_NOW;
}

kj::Promise<void> AdminServant::alarms(AlarmsContext context) {
  auto all = observer_of(head()).alarms(head().now(), visibility());
  auto list = context.getResults().initAlarms(all.size());
  unsigned i = 0;
  for (const auto& [cause, words] : all) list.set(i++, text(words));
  return kj::READY_NOW;
}

kj::Promise<void> AdminServant::metrics(MetricsContext context) {
  context.getResults().setText(text(observer_of(head()).metrics(head().now(), !head().store().away())));
  return kj::READY_NOW;
}

kj::Promise<void> AdminServant::record(RecordContext context) {
  observer_of(head()).record_until(head().now() + context.getParams().getMs());
  return kj::READY_NOW;
}

kj::Promise<void> AdminServant::overview(OverviewContext context) {
  context.getResults().setJson(text(observer_of(head()).overview(head().now())));
  return kj::READY_NOW;
}

kj::Promise<void> AdminServant::timeline(TimelineContext context) {
  auto asked = context.getParams();
  auto can_read = [this](std::uint64_t job) { return may(Access::read, JobId{job}); };
  context.getResults().setJson(
      text(observer_of(head()).timeline().read(asked.getJob(), asked.getFrom(), can_read)));
  return kj::READY_NOW;
}

}  // namespace troupe::gcs
