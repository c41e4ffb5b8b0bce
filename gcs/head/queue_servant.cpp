// The operators' calls for queues and their nodes, and for draining nodes.
#include <fmt/format.h>

#include "core/control/kj_error.h"
#include "gcs/access/queue_access.h"
#include "gcs/head/cancellation.h"
#include "gcs/head/servants.h"
#include "gcs/head/views.h"
#include "gcs/head/wire.h"

namespace troupe::gcs {
namespace {

constexpr auto kDrainPollInterval = 50 * kj::MILLISECONDS;
constexpr std::size_t kMaxWaitingJobsShown = 100;

// Resolves when the node is empty, or at the time `end`.
kj::Promise<void> when_empty(const std::weak_ptr<HeadState>& weak, NodeId node, kj::TimePoint end) {
  auto head = weak.lock();
  if (!head || head->core().placement().live(node) == 0 || head->timer().now() >= end) return kj::READY_NOW;
  return head->timer().afterDelay(kDrainPollInterval).then([weak, node, end] {
    return when_empty(weak, node, end);
  });
}

}  // namespace

kj::Promise<void> AdminServant::drain(DrainContext context) {
  auto params = context.getParams();
  NodeDrain event{0,    text(params.getNode()),  params.getOn(), params.getNoticeMs(),
                  true, text(params.getReason())};
  auto make = [&](RequestId request) {
    event.request = request;
    return event;
  };
  return head().ask(make).then([this, context, event](kj::Own<Answer>&& answer) mutable {
    audit(event.on ? "drain" : "undrain", "node " + event.name, event.reason);
    context.getResults().setWhat(text(std::get<Done>(*answer).what));
  });
}

static void count_journals(HeadState& head, const std::string& node, wire::Admin::VacateResults::Builder to) {
  std::vector<const ActorRecord*> journals = head.core().journals_on(node);
  std::ranges::sort(journals, {}, [](const ActorRecord* actor) { return actor->spec->actor; });
  to.setJournals(journals.size());
  for (const ActorRecord* actor : journals) {
    std::string problem = head.journal_mover().last_failure(actor->spec->actor);
    if (problem.empty() || to.hasJournalProblem()) continue;
    std::string name = actor->spec->name.empty() ? to_string(actor->spec->actor) : actor->spec->full_name();
    to.setJournalProblem(text(fmt::format("that of {} cannot move: {}", name, problem)));
  }
}

kj::Promise<void> AdminServant::vacate(VacateContext context) {
  count_journals(head(), text(context.getParams().getNode()), context.getResults());
  const NodeRecord* node = head().core().node(head().core().node_named(text(context.getParams().getNode())));
  if (node == nullptr || !node->draining || !head().options().vacate) return kj::READY_NOW;
  return head().options().vacate(node->info, true).then([context](Vacancy vacancy) mutable {
    context.getResults().setLeft(vacancy.left);
    context.getResults().setHeld(vacancy.held);
  });
}

kj::Promise<void> MembershipServant::leave(LeaveContext context) {
  Time notice = context.getParams().getNoticeMs();
  const NodeRecord* node = head().core().node(node_);
  if (node == nullptr) return kj::READY_NOW;
  head().apply(NodeDrain{0, node->info.name, true, notice});
  allow_cancellation(context);
  return when_empty(head_, node_, head().timer().now() + notice * kj::MILLISECONDS);
}

kj::Promise<void> MembershipServant::reportFaults(ReportFaultsContext context) {
  std::vector<NodeFault> faults = read(context.getParams().getFaults());
  bool is_checked = context.getParams().getIsChecked();
  auto make = [&](RequestId request) { return FaultsReported{request, node_, faults, is_checked}; };
  return head().ask(make).ignoreResult();
}

kj::Promise<void> AdminServant::nodes(NodesContext context) {
  const ControlStore& core = head().core();
  auto results = context.getResults();
  if (!context.getParams().hasForJob()) {
    view_nodes(core, [&](unsigned n) { return results.initNodes(n); }, NodeRecords::latest);
    return kj::READY_NOW;
  }
  auto query = context.getParams().getForJob();
  JobSpec job{.environment = read_texts(query.getEnvironment()),
              .queue = text(query.getQueue()),
              .owner = caller().user};
  std::string queue = admit_to_queue(job.queue.empty() ? core.inherited_queue(job) : job.queue, INT32_MIN);
  std::vector<NodeId> ids = core.nodes_of_queue(queue, query.getDurationMs());
  auto nodes = results.initNodes(ids.size());
  for (unsigned i = 0; i < nodes.size(); ++i) view_node(core, ids[i], nodes[i]);
  NodeFilter filter = core.filter_of_queue(queue);
  auto types = core.launchable(filter, query.getDurationMs());
  auto launchable = results.initLaunchable(types.size());
  for (unsigned i = 0; i < launchable.size(); ++i) {
    write_amounts([&](unsigned n) { return launchable[i].initTotal(n); }, types[i].first->resources);
    launchable[i].setCount(types[i].second);
  }
  results.setIsBound(!filter.admits_all());
  results.setDefaultMemoryPerCpu(core.bounds_of(queue).default_memory_per_cpu);
  return kj::READY_NOW;
}

kj::Promise<void> AdminServant::queues(QueuesContext context) {
  const ControlStore& core = head().core();
  auto views = core.scheduler().queues();
  std::vector<const GangRecord*> shown;
  std::map<std::string, std::size_t> infeasible;  // The scheduler does not know these gangs.
  std::size_t waiting_jobs = 0;
  for (const auto& [id, record] : core.gangs()) {
    bool waits = record.phase == GangPhase::waiting && !record.removed;
    if (waits && record.infeasible) ++infeasible[record.spec->demand.queue];
    if (!waits || !job_of_gang(id) || ++waiting_jobs <= kMaxWaitingJobsShown) shown.push_back(&record);
  }
  for (auto view = views.rbegin(); view != views.rend(); ++view) {
    view->waiting += infeasible[view->name];
    infeasible[view->parent] += infeasible[view->name];
  }
  auto queues = context.getResults().initQueues(static_cast<unsigned>(views.size()));
  for (unsigned i = 0; i < queues.size(); ++i) {
    auto queue = queues[i].initQueue();
    queue.setName(text(views[i].name));
    queue.setParent(text(views[i].parent));
    queue.setWeight(views[i].weight);
    for (const Queue& settings : core.queues() ? core.queues()->queues : std::vector<Queue>())
      if (settings.name == views[i].name) write(queue, settings);
    if (views[i].name == kDefaultQueue && core.queues() && is_default_queue_closed(*core.queues()))
      queue.initMembers(0);
    queues[i].setWaiting(static_cast<std::uint32_t>(views[i].waiting));
    queues[i].setRunning(static_cast<std::uint32_t>(views[i].running));
    write_amounts([&](unsigned n) { return queues[i].initUsed(n); }, views[i].used);
    queues[i].setShare(views[i].share);
    std::vector<std::string> names;
    for (NodeId id : core.nodes_of_queue(views[i].name)) names.push_back(core.node(id)->info.name);
    write_texts(queues[i].initNodes(names.size()), names);
  }
  auto own =
      core.queues() ? gcs::admit_to_queue(*core.queues(), caller(), "", 0) : std::string(kDefaultQueue);
  if (own) context.getResults().setDefaultQueue(text(*own));
  auto gangs = context.getResults().initGangs(static_cast<unsigned>(shown.size()));
  unsigned at = 0;
  for (const GangRecord* one : shown) {
    const GangRecord& record = *one;
    auto gang = gangs[at++];
    write(gang.initSpec(), *record.spec);
    write(gang.initState(), core.state_of(record));
    gang.setJob(record.job.value);
    gang.setSubmittedUnix(record.submitted / 1000);
    gang.setRemoved(record.removed);
  }
  return kj::READY_NOW;
}

kj::Promise<void> AdminServant::setQueues(SetQueuesContext context) {
  auto params = context.getParams();
  QueueTree tree = read_queues(params.getQueues(), params.getHalfLifeMs());
  auto make = [&](RequestId request) { return SetQueues{request, tree}; };
  std::string names;
  for (const Queue& queue : tree.queues) {
    names += (names.empty() ? "" : ", ") + queue.name;
    if (!queue.members) continue;
    names += fmt::format(" (members: {})", fmt::join(*queue.members, " "));
    for (const std::string& member : *queue.members) {
      if (head().access().users().find(member) != nullptr) continue;
      return kj_exception(
          Error(ErrorKind::not_found,
                fmt::format("the members of queue {} must be users, got {}; see `troupe user list`",
                            queue.name, member)));
    }
  }
  return head().ask(make).then([this, names](kj::Own<Answer>&&) { audit("set queues", "cluster", names); });
}

}  // namespace troupe::gcs
