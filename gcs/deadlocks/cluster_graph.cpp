#include "gcs/deadlocks/cluster_graph.h"

#include <algorithm>

namespace troupe::gcs {
namespace {

using Kind = Prospect::Kind;

constexpr std::size_t kMaxArrayJobs = 256;  // Any stuck job of an array suffices, so the rest are ignored.

WaitGraph::Needs needs_of(Kind kind) {
  bool needs_all = kind == Kind::wait_ends || kind == Kind::program_ends || kind == Kind::job_ends;
  return needs_all ? WaitGraph::Needs::all : WaitGraph::Needs::any;
}

}  // namespace

// Vertices are added on demand, so a cluster in which nothing waits costs nothing.
ClusterGraph::ClusterGraph(const ControlStore& core, const ClusterWaits& waits) : core_(core), waits_(waits) {
  for (const auto& [id, program] : core.jobs()) {
    if (program.ended) continue;
    if (program.parent)
      programs_in_workers_.emplace(program.parent, id);
    else if (program.info.batch_job)
      programs_in_jobs_.emplace(program.info.batch_job, id);
  }
  for (const auto& [process, report] : waits.processes) {
    if (core.process(process) == nullptr) continue;
    for (std::size_t i = 0; i < report.waits.size(); ++i) {
      const Wait& wait = report.waits[i];
      if (!wait.requests.empty()) vertex_of({Kind::wait_ends, process.value, i});
      if (wait.actor) waits_of_actors_.emplace(std::tuple(process, wait.actor, wait.call), i);
    }
  }
  for (const auto& [waiter, awaited] : waits.awaited_jobs)
    for (JobId job : awaited) vertex_of({Kind::job_is_awaited, waiter.job.value, job.value});
  for (Vertex vertex = 0; vertex < prospects_.size(); ++vertex)
    if (!add_needs(vertex, prospects_[vertex])) graph_.mark_free(vertex);
  settle();
}

ClusterGraph::Vertex ClusterGraph::vertex_of(const Prospect& prospect) {
  auto [entry, is_new] = vertices_.try_emplace(prospect, prospects_.size());
  if (is_new) {
    prospects_.push_back(prospect);
    graph_.add(needs_of(prospect.kind));
  }
  return entry->second;
}

const Wait& ClusterGraph::wait_of(const Prospect& prospect) const {
  return waits_.processes.at({prospect.id}).waits[prospect.first];
}

const WaitReport* ClusterGraph::report_of(ProcessId process) const {
  auto found = waits_.processes.find(process);
  return found == waits_.processes.end() || core_.process(process) == nullptr ? nullptr : &found->second;
}

bool ClusterGraph::add_needs(Vertex vertex, const Prospect& prospect) {
  switch (prospect.kind) {
    case Kind::wait_ends:
      for (std::size_t i = 0; i < wait_of(prospect).requests.size(); ++i)
        need(vertex, {Kind::request_is_met, prospect.id, prospect.first, i});
      return true;
    case Kind::request_is_met:
      return add_targets(vertex, {prospect.id}, wait_of(prospect).requests[prospect.second]);
    case Kind::call_returns:
    case Kind::anonymous_call_returns:
    case Kind::actor_serves:
      return add_actor_needs(vertex, prospect);
    case Kind::thread_runs:
      return !report_of({prospect.id})->has_running_thread &&
             add_waits(vertex, {prospect.id},
                       [](const Wait& wait) { return wait.role != Wait::Role::method; });
    case Kind::is_granted:
      return add_grant_needs(vertex, prospect.id);
    case Kind::is_released:
      return add_holder_needs(vertex, prospect.id);
    case Kind::program_acts:
      return add_program_needs(vertex, {prospect.id});
    case Kind::program_ends:
      need(vertex, {Kind::program_acts, prospect.id});
      add_dependencies(vertex, {prospect.id});
      return true;
    case Kind::any_program_ends:
      for (auto [at, end] = programs_in_jobs_.equal_range({prospect.id}); at != end; ++at)
        need(vertex, {Kind::program_ends, at->second.value});
      return programs_in_jobs_.contains({prospect.id});
    case Kind::job_ends:
      return add_job_needs(vertex, {prospect.id});
    case Kind::job_is_awaited:
      need(vertex, {Kind::job_ends, prospect.first});
      return true;
  }
  return false;
}

// ---- calls ----

bool ClusterGraph::add_targets(Vertex vertex, ProcessId process, const AwaitedRequest& request) {
  for (const WaitTarget& target : request.targets) {
    switch (target.kind) {
      case WaitTarget::Kind::call:
        need(vertex, {Kind::call_returns, target.id, process.value, target.call});
        break;
      case WaitTarget::Kind::actor:
        need(vertex, {Kind::actor_serves, target.id});
        break;
      case WaitTarget::Kind::gang:
        need(vertex, {Kind::is_granted, target.id});
        break;
      case WaitTarget::Kind::job:
        need(vertex, {Kind::job_ends, target.id});
        break;
      case WaitTarget::Kind::threads:
        need(vertex, {Kind::thread_runs, process.value});
        break;
    }
  }
  return !request.targets.empty();
}

// Returns whether there is such a wait.
bool ClusterGraph::add_waits(Vertex vertex, ProcessId process,
                             const std::function<bool(const Wait&)>& counts) {
  const WaitReport* report = report_of(process);
  bool has_any = false;
  for (std::size_t i = 0; report != nullptr && i < report->waits.size(); ++i) {
    if (!counts(report->waits[i])) continue;
    need(vertex, {Kind::wait_ends, process.value, i});
    has_any = true;
  }
  return has_any;
}

// Like add_waits(), for the waits of one actor. With `call`, it considers only those with that number.
bool ClusterGraph::add_waits_of(Vertex vertex, const ActorRecord& actor, std::optional<std::uint64_t> call,
                                const std::function<bool(const Wait&)>& counts) {
  const auto end =
      waits_of_actors_.upper_bound({actor.process, actor.spec->actor, call.value_or(UINT64_MAX)});
  bool has_any = false;
  for (auto at = waits_of_actors_.lower_bound({actor.process, actor.spec->actor, call.value_or(0)});
       at != end; ++at) {
    const Prospect wait{Kind::wait_ends, actor.process.value, at->second};
    if (!counts(wait_of(wait))) continue;
    need(vertex, wait);
    if (prospects_[vertex].kind == Kind::call_returns) return true;  // Only one method serves that call.
    has_any = true;
  }
  return has_any;
}

bool ClusterGraph::add_actor_needs(Vertex vertex, const Prospect& prospect) {
  const ActorRecord* actor = core_.actor({prospect.id});
  if (actor == nullptr || actor->ending || actor->eviction) return false;
  if (actor->phase == ActorPhase::alive) return add_running_calls(vertex, *actor, prospect);
  if (prospect.kind != Kind::actor_serves) {
    need(vertex, {Kind::actor_serves, prospect.id});
    return true;
  }
  if (actor->phase == ActorPhase::starting)  // Its constructor may be waiting.
    return add_waits_of(vertex, *actor, std::nullopt, [](const Wait&) { return true; });
  need(vertex, {Kind::is_granted, prospect.id});
  return true;
}

// A call that is not running is in the mailbox, behind all those that are, or else it is on its way.
bool ClusterGraph::add_running_calls(Vertex vertex, const ActorRecord& actor, const Prospect& prospect) {
  auto is_method = [](const Wait& wait) { return wait.role == Wait::Role::method; };
  if (prospect.kind == Kind::actor_serves) return add_waits_of(vertex, actor, std::nullopt, is_method);
  if (prospect.kind == Kind::anonymous_call_returns) return add_waits_of(vertex, actor, 0, is_method);
  auto has_that_caller = [&](const Wait& wait) {
    const ActorRecord* caller = core_.actor(wait.caller);
    return is_method(wait) && (caller != nullptr ? caller->process : actor.process).value == prospect.first;
  };
  if (prospect.second != 0 && add_waits_of(vertex, actor, prospect.second, has_that_caller)) return true;
  const WaitReport* report = report_of(actor.process);
  const bool may_be_queued =
      report != nullptr && std::ranges::binary_search(report->backlogged, actor.spec->actor);
  need(vertex, {may_be_queued ? Kind::actor_serves : Kind::anonymous_call_returns, prospect.id});
  return true;
}

// ---- resources ----

void ClusterGraph::index_records() {
  if (holders_) return;
  holders_ = holders_of(core_);
  for (const Holder& holder : *holders_) vertex_of({Kind::is_released, holder.id});
  // The actors in one line want the same, so one of each program stands for all.
  for (const Placement::Line& line : core_.placement().lines()) {
    std::set<JobId> programs;
    for (const auto& [order, id] : line.actors)
      if (JobId job = core_.actor(id)->job; programs.insert(job).second)
        pending_requests_[job].push_back(id.value);
  }
  for (const auto& [id, gang] : core_.gangs())
    if (gang.phase == GangPhase::waiting && !job_of_gang(id)) pending_requests_[gang.job].push_back(id.value);
}

// A request that no node could hold waits for a new node, which has nothing to do with the holders.
bool ClusterGraph::add_grant_needs(Vertex vertex, std::uint64_t id) {
  if (const GangRecord* gang = core_.gang({id})) {
    if (gang->phase != GangPhase::waiting || gang->removed || gang->infeasible) return false;
  } else {
    const ActorRecord* actor = core_.actor({id});
    if (actor == nullptr || actor->infeasible || !core_.placement().waits({id})) return false;
    const Seat& seat = actor->spec->seat;
    const GangRecord* its_gang = seat.elsewhere ? nullptr : core_.gang(seat.gang);
    if (its_gang != nullptr && its_gang->phase != GangPhase::placed) {
      need(vertex, {Kind::is_granted, seat.gang.value});
      return true;
    }
    if (its_gang == nullptr && core_.placement().needs_another_node({id})) return false;
  }
  index_records();
  grants_.push_back(vertex);
  return true;
}

// A worker or a job in which a program runs is assumed to wait for that program.
bool ClusterGraph::add_holder_needs(Vertex vertex, std::uint64_t id) {
  bool runs_program = false;
  auto add_inner_programs = [&](const ActorRecord& worker) {
    runs_program |= add_awaited_jobs(vertex, {worker.job, worker.process});
    for (auto [at, end] = programs_in_workers_.equal_range(worker.process); at != end; ++at) {
      need(vertex, {Kind::program_ends, at->second.value});
      runs_program = true;
    }
  };
  const GangRecord* gang = core_.gang({id});
  const ActorRecord* actor = core_.actor({id});
  if (gang == nullptr) {
    if (actor->ending || actor->eviction) return false;
    add_inner_programs(*actor);
  } else if (gang->removed || gang->phase == GangPhase::leaving) {
    return false;
  } else if (JobId job = job_of_gang({id})) {
    need(vertex, {Kind::job_ends, job.value});
    return true;
  } else {
    gang->actors.each(add_inner_programs);
  }
  if (!runs_program) need(vertex, {Kind::program_acts, (gang != nullptr ? gang->job : actor->job).value});
  return true;
}

// ---- programs and jobs ----

std::vector<ProcessId> ClusterGraph::processes_of(JobId program) const {
  const JobRecord& record = *core_.job(program);
  std::vector<ProcessId> processes;
  if (!record.ended) processes.push_back(record.driver);
  for (const auto& [node, presence] : record.nodes) {
    for (ProcessId id : core_.node(node)->processes)
      if (core_.process(id)->job == program) processes.push_back(id);
  }
  return processes;
}

// Any code of a program could release any of its resources, because handles can be passed around.
bool ClusterGraph::add_program_needs(Vertex vertex, JobId id) {
  if (core_.job(id) == nullptr) return false;
  bool has_waits = false;
  for (ProcessId process : processes_of(id)) {
    const WaitReport* report = report_of(process);
    if (report == nullptr || report->is_active || report->has_running_thread) return false;
    bool waits = add_waits(vertex, process, [](const Wait&) { return true; });
    if (!waits && process == core_.job(id)->driver) return false;  // It waits for something unknown.
    has_waits |= waits;
  }
  if (!has_waits) return false;  // Only idle detached actors are left, which an operator may remove.
  index_records();
  for (std::uint64_t request : pending_requests_[id]) need(vertex, {Kind::is_granted, request});
  return true;
}

void ClusterGraph::add_dependencies(Vertex vertex, JobId id) {
  for (ProcessId process : processes_of(id))
    add_waits(vertex, process, [](const Wait& wait) { return wait.role == Wait::Role::dependency; });
}

// Returns whether there are any.
bool ClusterGraph::add_awaited_jobs(Vertex vertex, JobWaiter waiter) {
  auto awaited = waits_.awaited_jobs.find(waiter);
  if (awaited == waits_.awaited_jobs.end()) return false;
  for (JobId job : awaited->second) need(vertex, {Kind::job_is_awaited, waiter.job.value, job.value});
  return true;
}

bool ClusterGraph::add_job_needs(Vertex vertex, JobId id) {
  auto selected = core_.batch().select({.ids = {id}});
  if (!selected) return false;
  std::size_t unfinished = 0;
  for (const BatchJob* job : *selected) {
    if (job->id != id) {
      if (!job->is_finished() && ++unfinished <= kMaxArrayJobs) need(vertex, {Kind::job_ends, job->id.value});
    } else if (job->state == JobState::running) {
      need(vertex, {Kind::any_program_ends, id.value});
      add_awaited_jobs(vertex, {id});
    } else if (job->state == JobState::waiting && job->gang) {
      need(vertex, {Kind::is_granted, job->gang.value});
    } else if (job->state == JobState::waiting) {
      const JobSpec& spec = core_.batch().spec(*job);
      for (const std::vector<JobId>* predecessors : {&spec.after, &spec.after_any, &spec.after_failure})
        for (JobId predecessor : *predecessors) need(vertex, {Kind::job_ends, predecessor.value});
    }
  }
  return true;
}

// ---- the decision ----

// Each request that fits may let its program release more, so this repeats until nothing changes.
void ClusterGraph::settle() {
  do {
    graph_.propagate();
  } while (grant_what_fits());
  for (const auto& [grant, shortage] : shortages_)
    for (std::uint64_t holder : shortage.holders) need(grant, {Kind::is_released, holder});
}

bool ClusterGraph::grant_what_fits() {
  shortages_.clear();
  if (grants_.empty() || !holders_) return false;
  std::vector<const Holder*> staying;
  for (const Holder& holder : *holders_)
    if (graph_.is_stuck(vertices_.at({Kind::is_released, holder.id}))) staying.push_back(&holder);
  const bool is_anything_held = !staying.empty();
  const Leftovers leftovers(core_, std::move(staying), waits_.now);
  auto is_granted = [&](Vertex grant) {
    const std::uint64_t id = prospects_[grant].id;
    const GangRecord* gang = core_.gang({id});
    std::optional<Shortage> shortage;
    if (is_anything_held)
      shortage = gang != nullptr ? leftovers.shortage_of(*gang) : leftovers.shortage_of(*core_.actor({id}));
    if (shortage)
      shortages_.emplace(grant, std::move(*shortage));
    else
      graph_.mark_free(grant);
    return !shortage;
  };
  return std::erase_if(grants_, is_granted) > 0;
}

}  // namespace troupe::gcs
