#include "gcs/head/views.h"
#include "core/text/local_time.h"

#include <fmt/format.h>
#include <unistd.h>

#include "core/auth/tls_settings.h"
#include "core/base/labels.h"
#include "core/control/kj_error.h"
#include "gcs/control_store/program_text.h"
#include "gcs/head/wire.h"
#include "gcs/observer/observer.h"

namespace troupe::gcs {
namespace {

constexpr std::size_t kMostWarnings = 20;

// Unix seconds; 0: the store is ready.
std::int64_t away_since(const HeadState& head) {
  auto away = head.store().away();
  return away ? (head.now() - away->count()) / 1000 : 0;
}

// Nodes with the same problem share a line.
std::vector<std::string> isolation_problems(const HeadState& head) {
  if (head.access().users().count_active() == 0) return {};
  std::map<std::string, std::vector<std::string>> nodes;
  for (const auto& [id, node] : head.core().nodes()) {
    if (node.phase != NodePhase::dead && !node.info.isolation_problem.empty())
      nodes[node.info.isolation_problem].push_back(node.info.name);
  }
  std::vector<std::string> lines;
  for (const auto& [problem, names] : nodes) {
    std::string others = names.size() > 1 ? fmt::format(" and {} more", names.size() - 1) : "";
    lines.push_back(fmt::format("node {}{}: {}", names.front(), others, problem));
  }
  return lines;
}

std::string describe_node(const NodeRecord& node) {
  std::vector<std::string> notes;
  bool is_dead = node.phase == NodePhase::dead;
  if (is_dead) notes.push_back((node.is_down ? "down: " : "") + node.reason);
  if (node.phase == NodePhase::awaited) notes.emplace_back("has not reconnected since the head restarted");
  if (node.drain || (node.draining && !is_dead))
    notes.push_back(node.drain && !node.drain->reason.empty() ? "draining: " + node.drain->reason
                                                              : "draining");
  if (node.info.is_unchecked && !is_dead) notes.emplace_back("has not passed its checks yet");
  for (const NodeFault& fault : node.health.faults()) {
    std::string subject = fault.gpu == NodeFault::kWholeNode ? "" : fmt::format("GPU {} is ", fault.gpu);
    notes.push_back(fmt::format("{}out of service: {}", subject, fault.reason));
  }
  if (!node.unknown_tasks.empty()) notes.emplace_back("runs jobs that the head does not know");
  return fmt::to_string(fmt::join(notes, "; "));
}

void add_warnings_of_old_state(const ControlStore& core, std::vector<std::string>& all) {
  if (!core.is_older_than_nodes()) return;
  all.emplace_back(
      "the head's state is older than its nodes: it does not know which jobs were submitted or have "
      "finished, or which "
      "users were revoked, since that state was saved");
  for (const auto& [id, node] : core.nodes()) {
    for (const TaskKey& task : node.unknown_tasks) {
      if (all.size() > kMostWarnings) return;
      all.push_back(
          fmt::format("node {0} runs job {1}, of which the head has no record, and takes no other work until "
                      "that ends; `troupe kill job:{1}` stops it",
                      node.info.name, task.job.value));
    }
  }
}

std::vector<std::string> warnings_of(const HeadState& head, const Visibility& visibility) {
  std::vector<std::string> all = isolation_problems(head);
  if (const std::string& problem = head.access().audit_log().problem(); !problem.empty())
    all.push_back(problem);
  if (std::string problem = latest_certificate_problem(); !problem.empty())
    all.push_back("nodes and clients may refuse the head's TLS certificate: " + problem);
  if (std::int64_t since = away_since(head); since != 0) {
    all.push_back(
        fmt::format("the store has been unavailable since {}; calls and listings still work, but spawns and "
                    "kills are blocked",
                    troupe::text::format_local_time(since)));
  }
  if (const auto& record = head.options().restored; record && record->is_recent(head.now()))
    all.push_back(fmt::format("the head was restored from {}; {}", record->backup_name(), record->warning()));
  for (std::string& line : head.damage().warnings()) all.push_back(std::move(line));
  for (std::string& line : head.deadlocks().warnings(visibility)) all.push_back(std::move(line));
  add_warnings_of_old_state(head.core(), all);
  for (std::size_t shown = 0; const auto& [id, kept] : head.message_reports().all_kept()) {
    if (head.message_reports().kept(id) == nullptr) continue;
    const ActorRecord& record = *head.core().actor(id);
    if (!visibility.shows({record.spec->user, record.job.value}) || ++shown > kMostWarnings) continue;
    all.push_back(fmt::format("durable actor {} ({}) keeps {} undelivered message{}, because {}",
                              to_string(id), record.spec->class_name, kept.count, kept.count == 1 ? "" : "s",
                              kept.why));
  }
  std::size_t infeasible = 0;
  for (const auto& [id, record] : head.core().actors()) {
    if (!record.infeasible || !visibility.shows({record.spec->user, record.job.value})) continue;
    if (++infeasible <= kMostWarnings) {
      all.push_back("actor " + to_string(id) + " (" + record.spec->class_name +
                    "): " + head.core().waiting_reason(record));
    }
  }
  if (infeasible > kMostWarnings) {
    all.push_back(std::to_string(infeasible - kMostWarnings) + " more actors cannot be placed on any node");
  }
  return all;
}

}  // namespace

void view_node(const ControlStore& core, NodeId id, wire::NodeView::Builder to) {
  const NodeRecord& node = *core.node(id);
  to.setNode(id.value);
  to.setName(text(node.info.name));
  to.setAlive(node.phase == NodePhase::alive);
  to.setLost(node.phase == NodePhase::dead);
  to.setAddress(text(node.info.address));
  to.setHostId(text(node.info.host_id));
  to.setPid(node.info.pid);
  if (!node.info.objects_path.empty()) to.setObjectsPath(text(node.info.objects_path));
  to.setObjectsPort(node.info.objects_port);
  if (!node.info.users_objects_path.empty()) to.setUsersObjectsPath(text(node.info.users_objects_path));
  to.setActors(core.placement().live(id));
  to.setJoinedUnix(node.joined / 1000);
  std::uint32_t hosted = 0;
  for (JobId job : node.jobs) {
    const auto& nodes = core.job(job)->nodes;
    if (auto there = nodes.find(id); there != nodes.end()) hosted += there->second.leases;
  }
  to.setHostedActors(static_cast<std::int32_t>(hosted));
  if (node.health.has_faults())
    write(to.initFaults(static_cast<unsigned>(node.health.faults().size())), node.health.faults());
  to.setSetsClosed(true);
  to.setClosed(!core.accepts_work(node));
  to.setReason(text(describe_node(node)));
  const NodeSlots* slots = core.placement().node(id);
  auto shown = [&](Resources all) {
    all.set_units(name_label(node.info.name), 0);
    return all;
  };
  write_amounts([&](unsigned n) { return to.initTotal(n); },
                slots ? shown(slots->total()) : node.info.resources);
  // Of a node that is gone nothing is free, whatever is still to be given back there.
  if (slots != nullptr && node.phase == NodePhase::alive) {
    write_amounts([&](unsigned n) { return to.initFree(n); }, shown(slots->free()));
  }
}

std::vector<JobId> listed_jobs(const ControlStore& core) {
  constexpr std::size_t kMaxWaiting = 1000, kMaxFinished = 200;
  const JobTable& batch = core.batch();
  std::set<JobId> ids = batch.running();
  for (const auto& [id, job] : core.jobs()) ids.insert(id);
  ids.insert(
      batch.finished().end() - static_cast<std::ptrdiff_t>(std::min(kMaxFinished, batch.finished().size())),
      batch.finished().end());
  std::size_t waiting =
      std::min(kMaxWaiting, batch.jobs().size() - batch.finished().size() - batch.running().size());
  for (auto job = batch.jobs().begin(); waiting > 0; ++job) {
    if (job->second.state != JobState::waiting) continue;
    ids.insert(job->first);
    --waiting;
  }
  return {ids.begin(), ids.end()};
}

void view_job(const ControlStore& core, JobId id, wire::JobView::Builder to, Time now) {
  if (const BatchJob* job = core.batch().job(id)) {
    std::string reason = core.reason_of(*job, now).text;
    if (job->is_finished()) reason = name_of(job->state) + (reason.empty() ? "" : ": " + reason);
    to.setJob(id.value);
    to.setName(text(core.batch().spec(*job).name));
    to.setPhase(job->is_finished() ? "ended" : job->is_running() ? "running" : "waiting");
    to.setStartedUnix(job->submitted / 1000);
    to.setEndedUnix(job->ended / 1000);
    to.setReason(text(reason));
    return;
  }
  const JobRecord& job = *core.job(id);
  to.setJob(id.value);
  to.setName(text(program_name(job.info)));
  to.setPhase(!job.ended ? "running" : job.live != 0 ? "detached" : "ended");
  to.setPid(job.info.pid);
  to.setHostId(text(job.info.host_id));
  to.setActors(job.live);
  to.setStartedUnix(job.started_at / 1000);
  to.setEndedUnix(job.ended_at / 1000);
  to.setReason(text(job.awaited ? std::string("its driver has not reconnected since the head restarted")
                                : job.reason));
}

void view_actor(const ControlStore& core, const ActorRecord& record, const std::string& reader,
                wire::ActorView::Builder to) {
  write(to.initState(), core.state_of(record));
  to.setJob(record.job.value);
  const ActorSpec& spec = *record.spec;
  to.setName(text(spec.user == reader ? spec.name : qualified_name(name_of_owner(spec.user), spec.name)));
  if (const NodeRecord* node = core.node(record.node)) to.setNode(text(node->info.name));
  if (record.endpoint) to.setPid(record.endpoint->pid);
  to.setRestarts(record.restarts);
  to.setIsolation(wire_isolation(record.spec->isolation));
  write_amounts([&](unsigned n) { return to.initResources(n); }, record.spec->resources);
  auto gpus = to.initGpus(static_cast<unsigned>(record.gpus.size()));
  for (unsigned i = 0; i < gpus.size(); ++i) gpus.set(i, record.gpus[i]);
  to.setWaiting(text(core.waiting_reason(record)));
  if (!spec.durability) return;
  write_durability(to.initDurability(), *spec.durability);
  to.getDurability().setKey(0);
  to.setJournalNode(text(record.home));
  if (spec.partitioning.count > 0) write_partitioning(to.initPartitioning(), spec.partitioning);
}

std::string describe_wait(const ControlStore& core, const ActorRecord& record) {
  constexpr int kMostNodes = 3;
  std::string why = core.waiting_reason(record);
  if (why.empty() || record.infeasible) return {};  // what can never be is told at once
  why = "(" + record.spec->class_name + ") " + why;
  int shown = 0;
  for (const auto& [id, node] : core.nodes()) {
    const NodeSlots* slots = core.placement().node(id);
    if (slots == nullptr || node.phase != NodePhase::alive) continue;
    for (const auto& [name, units] : record.spec->resources.all()) {
      std::int64_t free = slots->free().units(name);
      if (free >= units || is_label(name) || shown == kMostNodes) continue;
      ++shown;
      Resources left, all;
      left.set_units(name, free);
      all.set_units(name, slots->total().units(name));
      why += "; " + node.info.name + " has " + (free == 0 ? "none" : left.describe()) + " free of " +
             all.describe();
    }
  }
  return why;
}

std::vector<std::string> describe_job_ranges(const std::vector<JobId>& sorted) {
  std::vector<std::string> ranges;
  for (std::size_t first = 0, last = 0; first < sorted.size(); first = ++last) {
    while (last + 1 < sorted.size() && sorted[last + 1].value == sorted[last].value + 1) ++last;
    ranges.push_back(first == last ? fmt::format("job {}", sorted[first].value)
                                   : fmt::format("jobs {}-{}", sorted[first].value, sorted[last].value));
  }
  return ranges;
}

std::string describe_job(const ControlStore& core, JobId id) {
  const std::string* owner = core.owner_of(id);
  bool is_unverified = owner != nullptr && owner->empty();
  return command_of(core, id) + (is_unverified ? fmt::format(" (as {})", core.user_of(id)) : "");
}

void view_cluster(const HeadState& head, const Visibility& visibility, wire::ClusterView::Builder to) {
  const ControlStore& core = head.core();
  to.setHeadPid(getpid());
  to.setAddress(text(head.options().address));
  to.setVersion(text(head.options().version));
  to.setStartedUnix(head.started() / 1000);
  to.setStoreState(text(head.store().state()));
  to.setStoreAwaySince(away_since(head));
  view_nodes(core, [&](unsigned n) { return to.initNodes(n); }, NodeRecords::latest);
  auto running = static_cast<unsigned>(core.batch().running().size());
  for (const auto& [id, job] : core.jobs()) running += !job.ended;
  to.setJobsRunning(running);
  auto count = [&](ActorPhase phase) { return static_cast<std::uint32_t>(core.count(phase)); };
  to.setPending(count(ActorPhase::pending));
  to.setStarting(count(ActorPhase::starting));
  to.setAlive(count(ActorPhase::alive));
  to.setRestarting(count(ActorPhase::restarting));
  to.setDead(count(ActorPhase::dead));
  to.setTemporary(head.options().is_temporary);
  to.setEncrypted(head.options().requires_tls);
  to.setUsers(static_cast<std::uint32_t>(head.access().users().count_active()));
  std::vector<std::string> problems = isolation_problems(head);
  auto lines = to.initIsolationProblems(static_cast<unsigned>(problems.size()));
  for (unsigned i = 0; i < lines.size(); ++i) lines.set(i, text(problems[i]));
  std::vector<std::string> warnings = warnings_of(head, visibility);
  auto list = to.initWarnings(static_cast<unsigned>(warnings.size()));
  for (unsigned i = 0; i < list.size(); ++i) list.set(i, text(warnings[i]));
}

}  // namespace troupe::gcs
