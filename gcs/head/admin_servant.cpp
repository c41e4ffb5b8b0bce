#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "core/control/kj_error.h"
#include "gcs/head/node_files.h"
#include "gcs/head/servants.h"

#include "gcs/head/cancellation.h"
#include "gcs/head/views.h"
#include "gcs/head/wire.h"

namespace troupe::gcs {
namespace {

[[noreturn]] void fail(ErrorKind kind, std::string message) {
  kj::throwFatalException(kj_exception(Error(kind, std::move(message))));
}

JobId job_target(const std::string& target) {
  JobId id;
  auto [end, bad] = std::from_chars(target.data() + 4, target.data() + target.size(), id.value);
  if (bad != std::errc{} || end != target.data() + target.size() || !id) {
    fail(ErrorKind::invalid_argument,
         fmt::format("expected job:NUMBER as shown by `troupe list jobs`, got \"{}\"", target));
  }
  return id;
}

// The last that had this name; null: none is remembered.
const ActorRecord* last_named(const ControlStore& core, const std::string& name) {
  const ActorRecord* last = nullptr;
  for (const auto& [id, record] : core.actors()) {
    if (name.empty() || record.spec->full_name() != name) continue;
    if (last == nullptr || std::pair(record.written, id) > std::pair(last->written, last->spec->actor))
      last = &record;
  }
  return last;
}

ActorId actor_target(const ControlStore& core, const std::string& target, const std::string& key,
                     bool may_have_ended) {
  if (ActorId named = core.named(key)) return named;
  if (ActorId id = parse_actor_id(target)) return id;
  if (const ActorRecord* stopped = core.stopped_named(key)) return stopped->spec->actor;
  if (const ActorRecord* ended = last_named(core, key)) {
    if (may_have_ended) return ended->spec->actor;
    fail(ErrorKind::not_found,
         fmt::format("no live actor is named {}; `troupe events` shows how the last one exited", target));
  }
  fail(ErrorKind::not_found,
       fmt::format("actor {} not found; `troupe list actors` shows actor ids and names", target));
}

}  // namespace

const ActorRecord& AdminServant::find_actor(const std::string& target, Access needed,
                                            bool may_have_ended) const {
  const ControlStore& core = head().core();
  const ActorRecord* record = core.actor(actor_target(core, target, actor_key(target), may_have_ended));
  if (record == nullptr) fail(ErrorKind::not_found, fmt::format("actor {} not found", target));
  require(needed, *record);
  return *record;
}

void AdminServant::view_job_for_caller(JobId id, wire::JobView::Builder to) const {
  view_job(head().core(), id, to, head().now());
  const BatchJob* job = head().core().batch().job(id);
  if (job != nullptr && job->starts > 0 && !may(Access::read, id))
    to.setReason(job->is_finished() ? name_of(job->state) : "");
}

kj::Promise<void> AdminServant::status(StatusContext context) {
  view_cluster(head(), visibility(), context.getResults().initCluster());
  return kj::READY_NOW;
}

kj::Promise<void> AdminServant::jobs(JobsContext context) {
  std::vector<JobId> jobs = listed_jobs(head().core());
  auto list = context.getResults().initJobs(static_cast<unsigned>(jobs.size()));
  unsigned i = 0;
  for (JobId id : jobs) view_job_for_caller(id, list[i++]);
  return kj::READY_NOW;
}

// Living ones first, each group by id.
kj::Promise<void> AdminServant::actors(ActorsContext context) {
  auto params = context.getParams();
  JobId job{params.getJob()};
  if (params.getOnlyDurable()) head().require_durable_state();
  std::vector<const ActorRecord*> all;
  for (const auto& [id, record] : head().core().actors()) {
    if (params.getOnlyDurable() && (!record.spec->durability || record.is_deleted())) continue;
    if ((!job || record.job == job) && may(Access::read, record)) all.push_back(&record);
  }
  std::size_t limit =
      params.getLimit() == 0 ? all.size() : std::min<std::size_t>(params.getLimit(), all.size());
  std::partial_sort(all.begin(), all.begin() + static_cast<std::ptrdiff_t>(limit), all.end(),
                    [](const ActorRecord* a, const ActorRecord* b) {
                      bool dead_a = a->phase == ActorPhase::dead, dead_b = b->phase == ActorPhase::dead;
                      return dead_a != dead_b ? dead_b : a->spec->actor < b->spec->actor;
                    });
  auto list = context.getResults().initActors(static_cast<unsigned>(limit));
  for (unsigned i = 0; i < limit; ++i) {
    view_actor(head().core(), *all[i], caller().user, list[i]);
    if (const MessageReports::Kept* kept = head().message_reports().kept(all[i]->spec->actor)) {
      list[i].setKeptMessages(kept->count);
      list[i].setWhyKept(text(kept->why));
    }
  }
  context.getResults().setTotal(static_cast<std::uint32_t>(all.size()));
  return kj::READY_NOW;
}

kj::Promise<void> AdminServant::kill(KillContext context) {
  auto params = context.getParams();
  std::string target = text(params.getTarget());
  bool no_restart = params.getNoRestart();
  auto make = [&](RequestId request) -> Event {
    if (target.starts_with("job:")) {
      require(Access::own, job_target(target));
      return JobEnd{request, job_target(target),
                    caller().has_cluster_token() ? "it was killed" : "it was killed by " + caller().user,
                    EndCause::killed};
    }
    if (!target.starts_with("node:"))
      return Kill{request, find_actor(target, Access::own).spec->actor, no_restart};
    if (!caller().is_administrator()) deny(target, "removing a node requires the role administrator");
    return NodeRemove{request, target.substr(5)};
  };
  (void)make(0);  // reports a bad target before anything waits
  return head().ask(make).then([this, context](kj::Own<Answer>&& answer) mutable {
    audit("kill", std::get<Done>(*answer).what);
    context.getResults().setWhat(text(std::get<Done>(*answer).what));
  });
}

kj::Promise<void> AdminServant::logs(LogsContext context) {
  auto params = context.getParams();
  std::string target = text(params.getTarget());
  std::uint32_t lines = params.getLines();
  const ControlStore& core = head().core();
  JobId job;
  ProcessId process;
  std::vector<NodeId> nodes;
  std::string absence;  // Why nothing can be shown if the head has no copy either.
  if (target.rfind("job:", 0) == 0) {
    job = job_target(target);
    require(Access::read, job);
    for (const auto& [id, node] : core.nodes()) nodes.push_back(id);
  } else {
    const ActorRecord* record = &find_actor(target, Access::read, true);
    NodeId node = record->node ? record->node : record->last_node;
    if (!record->node && head().node(node) == nullptr) {
      absence = fmt::format("actor {} is not running on any node; see the logs of job:{}", target,
                            to_string(record->job));
    }
    job = record->job;
    process = record->node ? record->process : record->last_process;
    nodes.push_back(node);
  }
  auto answers = kj::heapArrayBuilder<kj::Promise<std::string>>(nodes.size() + 1);
  const JobRecord* program = core.job(job);
  bool may_have_copies = head().node_files() != nullptr && program != nullptr && (absence.empty() || process);
  auto copies = may_have_copies ? head().node_files()->logs().read_program(*program, process, lines)
                                : std::map<std::string, std::string>();
  answers.add(copies.then([this, process, absence](const std::map<std::string, std::string>& logs) {
    std::string all;
    for (const auto& [node, log] : logs)
      if (!head().core().node_named(node)) all += (process ? "" : "== node " + node + "\n") + log;
    if (all.empty() && !absence.empty()) fail(ErrorKind::not_found, absence);
    return all;
  }));
  for (NodeId id : nodes) {
    NodeOutbox* peer = head().node(id);
    if (peer == nullptr) {
      answers.add(std::string());
      continue;
    }
    std::string title = nodes.size() > 1 ? "== node " + core.node(id)->info.name + "\n" : "";
    auto request = peer->agent().logsRequest();
    request.setJob(job.value);
    request.setProcess(process.value);
    request.setLines(lines);
    answers.add(request.send().then(
        [title](auto&& response) {
          std::string all = text(response.getText());
          return all.empty() ? all : title + all;
        },
        [title](kj::Exception&& failure) { return title + "(" + error_of(failure).message + ")\n"; }));
  }
  allow_cancellation(context);
  return kj::joinPromises(answers.finish()).then([context](kj::Array<std::string>&& texts) mutable {
    std::string all;
    for (const std::string& one : texts) all += one;
    context.getResults().setText(text(all));
  });
}

kj::Promise<void> AdminServant::keptFiles(KeptFilesContext context) {
  if (head().node_files() == nullptr) return kj::READY_NOW;
  return head().node_files()->list_kept(caller().user).then([context](NodeFiles::Listing&& found) mutable {
    auto results = context.getResults();
    write_kept_directories(results.initDirectories(static_cast<unsigned>(found.directories.size())),
                           found.directories);
    auto problems = results.initProblems(static_cast<unsigned>(found.problems.size()));
    for (unsigned i = 0; i < problems.size(); ++i) problems.set(i, text(found.problems[i]));
  });
}

kj::Promise<void> AdminServant::stacks(StacksContext context) {
  constexpr auto kStacksTimeout = 25 * kj::SECONDS;
  std::string target = text(context.getParams().getTarget());
  const ControlStore& core = head().core();
  ProcessId process;
  std::string title;
  if (target.starts_with("job:")) {
    require(Access::own, job_target(target));
    const JobRecord* job = core.job(job_target(target));
    if (job == nullptr && core.batch().job(job_target(target)) == nullptr)
      fail(ErrorKind::not_found, target + " not found");
    if (job == nullptr || job->ended)
      fail(ErrorKind::not_found, fmt::format("{} has no running driver; for a batch job, name the job of its "
                                             "Troupe program, or use a debugger in `troupe job exec`",
                                             target));
    process = job->driver;
    title = fmt::format("driver of job {} ({}), process {}", to_string(job->info.job), job->info.name,
                        job->info.pid);
  } else {
    const ActorRecord* record = &find_actor(target, Access::own);
    if (!record->node)
      fail(ErrorKind::not_found,
           fmt::format("actor {} is {}, so it has no stack", target, to_string(record->phase)));
    process = record->process;
    title = fmt::format("actor {} ({}) on node {}", to_string(record->spec->actor), record->spec->class_name,
                        core.node(record->node)->info.name);
  }
  ClientOutbox* peer = head().client(process);
  if (peer == nullptr) fail(ErrorKind::unavailable, title + " is not connected to the head");
  auto answered = peer->client().stacksRequest().send().then(
      [context, title](capnp::Response<wire::JobClient::StacksResults>&& response) mutable {
        context.getResults().setText(text(title + "\n" + text(response.getText())));
      },
      [title](kj::Exception&& failure) {
        fail(ErrorKind::unavailable, title + ": " + error_of(failure).message);
      });
  return answered.exclusiveJoin(head().timer().afterDelay(kStacksTimeout).then([title] {
    fail(ErrorKind::deadline_exceeded, title + " did not respond within 25s; its process may be stopped");
  }));
}

kj::Promise<void> AdminServant::shutdown(ShutdownContext context) {
  audit("shut down", "cluster");
  head().end().with_cluster(context.getParams().getForget());
  return kj::READY_NOW;
}

kj::Promise<void> AdminServant::leave(LeaveContext) {
  audit("shut down", "head");
  head().end().alone();
  return kj::READY_NOW;
}

kj::Promise<void> AdminServant::dashboard(DashboardContext context) {
  context.getResults().setPort(head().options().dashboard);
  context.getResults().setUrl(text(head().options().dashboard_url));
  return kj::READY_NOW;
}

kj::Promise<void> AdminServant::fleet(FleetContext context) {
  auto view = context.getResults().initFleet();
  if (const Fleet* fleet = head().fleet()) fleet->view(view);
  return kj::READY_NOW;
}

}  // namespace troupe::gcs
