// The nodes of batch jobs: which ones a job may use, and how it keeps its tasks when their agent comes back.
#include <fmt/core.h>

#include <algorithm>

#include "core/text/units.h"
#include "gcs/control_store/control_store.h"

namespace troupe::gcs {
namespace {

constexpr Time kExclusionInterval = 1'000;

std::string time_text(Time time) { return text::format_duration(static_cast<double>(time) / 1000); }

// Names each requested resource that exceeds what any node has.
std::string describe_largest(const Resources& request, const auto& nodes) {
  std::string out;
  for (const auto& [name, units] : request.all()) {
    double largest = 0;
    for (const auto& [id, node] : nodes) {
      if (node.phase != NodePhase::dead) largest = std::max(largest, node.info.resources.amount(name));
    }
    if (largest > 0 && largest < request.amount(name))
      out += fmt::format("; the largest node has {} {}", name,
                         name == "memory" ? text::format_size(largest) : fmt::format("{:.10g}", largest));
  }
  return out;
}

// Names the first node that takes no work for another reason than a fault.
std::string describe_closed_nodes(const auto& nodes) {
  for (const auto& [id, node] : nodes) {
    if (node.phase == NodePhase::dead) continue;
    const char* state = node.draining                 ? "is drained"
                        : node.info.is_unchecked      ? "has not passed its checks yet"
                        : !node.unknown_tasks.empty() ? "runs jobs that the head does not know"
                                                      : nullptr;
    if (state != nullptr) return fmt::format("; node {} {} (see `troupe list nodes`)", node.info.name, state);
  }
  return {};
}

}  // namespace

void ControlStore::on(TasksReported& e, Actions& out) {
  for (const TaskStatus& status : e.tasks) {
    report_unknown_task(e.node, status, out);
    report_task(status, out);
  }
  if (auto node = nodes_.find(e.node);
      e.closed && node != nodes_.end() && node->second.phase == NodePhase::alive) {
    node->second.is_closed = true;
    node->second.draining = true;
    placement_.set_open(e.node, false);
    reconsider_gangs();
  }
  reply(e.request, Done{}, turn_, out);
}

void ControlStore::note_lost_nodes(GangId id) {
  const std::vector<Part> parts = *placement_.bundles().parts(id);
  for (std::uint32_t bundle = 0; bundle < parts.size() && batch_job_of(id) != nullptr; ++bundle) {
    if (placement_.node(parts[bundle].node) != nullptr) continue;
    placement_.close_gang(id);
    const NodeRecord* lost = node(parts[bundle].node);
    batch_.node_lost(job_of_gang(id), bundle, lost != nullptr ? lost->reason : "it left the cluster",
                     ending_ || (lost != nullptr && lost->is_closed), now_);
  }
}

std::set<std::string> ControlStore::missing_nodes() const {
  std::set<std::string> names;
  for (JobId id : batch_.running()) {
    const BatchJob& job = *batch_.job(id);
    for (std::size_t rank = 0; rank < job.places.size(); ++rank)
      if (job.places[rank].give_up_at != 0 && !job.places[rank].is_over())
        names.insert(job.history.back().nodes[rank]);
  }
  return names;
}

// Returns the tasks that should be running on a node with this name.
std::vector<TaskKey> ControlStore::tasks_on(const std::string& node) const {
  std::vector<TaskKey> tasks;
  for (JobId id : batch_.running()) {
    const BatchJob& job = *batch_.job(id);
    for (std::uint32_t rank = 0; rank < job.places.size(); ++rank)
      if (job.history.back().nodes[rank] == node && !job.places[rank].is_over())
        tasks.push_back(job.key(rank));
  }
  return tasks;
}

bool ControlStore::give_up_on_node(const std::string& name, const std::string& reason) {
  std::vector<TaskKey> tasks = tasks_on(name);
  std::erase_if(tasks,
                [&](const TaskKey& task) { return batch_.job(task.job)->places[task.rank].give_up_at == 0; });
  for (const TaskKey& task : tasks)
    if (batch_.expects(task)) batch_.node_lost(task.job, task.rank, reason, true, now_);
  return !tasks.empty();
}

// Moves the task's reservation to the node that now has it.
bool ControlStore::adopt(const TaskKey& task, NodeId id, Actions& out) {
  if (!batch_.expects(task)) return false;
  NodeId before = batch_.job(task.job)->places[task.rank].node;
  if (before != id) lose_node(before, "another agent took over its jobs", out);
  if (!batch_.expects(task)) return false;
  GangId gang = batch_.job(task.job)->gang;
  if (before != id) {
    const std::vector<Part> parts = *placement_.bundles().parts(gang);
    bool is_open = gangs_.at(gang).phase == GangPhase::placed;
    for (std::uint32_t bundle = 0; bundle < parts.size(); ++bundle) {
      if (parts[bundle].node != before || placement_.move_part(gang, bundle, id, is_open)) continue;
      batch_.node_lost(task.job, task.rank, "it came back without the job's resources", true, now_);
      return false;
    }
    scheduler_.moved(gang, *placement_.bundles().parts(gang));
    persist(Table::gangs, gang.value, out);
  }
  batch_.task_found(task, {id, nodes_.at(id).info.name});
  return true;
}

// It runs before anything else is placed on the node.
void ControlStore::reconcile_tasks(NodeId id, const std::vector<TaskKey>& tasks, Actions& out) {
  std::vector<TaskKey> unexpected;
  for (const TaskKey& task : tasks)
    if (!adopt(task, id, out)) unexpected.push_back(task);
  std::set<TaskKey> present(tasks.begin(), tasks.end());
  for (const TaskKey& task : tasks_on(nodes_.at(id).info.name)) {
    if (present.contains(task) || !batch_.expects(task)) continue;
    TaskPlace place = batch_.job(task.job)->places[task.rank];
    if (place.state == TaskState::started && place.node == id) {
      // This agent forgets a task only after a head has stored its end, so this head is older.
      batch_.lose_outcome(task, now_);
    } else if (place.state == TaskState::started) {
      batch_.node_lost(task.job, task.rank, "it came back without the job's processes", true, now_);
    } else if (place.node != id) {
      batch_.report({task, AttemptCause::not_started}, now_);
    } else if (place.state == TaskState::sent) {
      batch_.task_undelivered(task, now_);
    }
  }
  for (const TaskKey& task : unexpected) reconcile_unexpected_task(id, task, out);
}

void ControlStore::list_limited_nodes() {
  limited_nodes_.clear();
  exclusions_due_ = now_ + kExclusionInterval;
  for (const auto& [id, node] : nodes_) {
    if (node.phase == NodePhase::dead) continue;
    if (node.info.expires != 0) limited_nodes_.emplace_back(id, node.info.expires);
  }
}

Time ControlStore::required_lifetime(GangId gang) const {
  const BatchJob* job = batch_job_of(gang);
  if (job == nullptr || batch_.spec(*job).preemptible) return 0;
  return batch_.spec(*job).duration();
}

std::vector<NodeId> ControlStore::excluded_for_job(GangId gang) const {
  std::vector<NodeId> excluded;
  if (Time needed = required_lifetime(gang); needed > 0) {
    for (auto [id, expires] : limited_nodes_)
      if (expires < exclusions_due_ + needed) excluded.push_back(id);
  }
  return excluded;
}

// Returns why the job cannot use the nodes that are large enough for it, or an empty string.
std::string ControlStore::explain_exclusions(const BatchJob& job) const {
  const JobSpec& spec = batch_.spec(job);
  Time needed = required_lifetime(job.gang);
  std::vector<NodeId> excluded = excluded_for_job(job.gang);
  if (excluded.empty() && (needed == 0 || options_.types.empty())) return {};
  NodeFilter filter = filter_of(*gangs_.at(job.gang).spec);
  std::string reason;
  for (const NodeType& type : options_.types) {
    if (type.max == 0 || !filter.admits(type.resources) ||
        !NodeSlots(type.resources).could_hold(spec.resources))
      continue;
    if (type.lasts(needed)) return {};
    reason = fmt::format(
        "it needs {}, but the time limit of node type {} leaves {}; shorten it or use --preemptible",
        time_text(needed), type.name, time_text(type.lifetime));
  }
  std::uint32_t usable = 0;
  for (const auto& [id, node] : nodes_) {
    const NodeSlots* slots = placement_.node(id);
    if (slots == nullptr || !slots->could_hold(spec.resources) || !filter.admits(slots->total())) continue;
    if (std::find(excluded.begin(), excluded.end(), id) == excluded.end()) {
      if (++usable >= spec.nodes || spec.launch == JobLaunch::once) return {};
    } else if (reason.empty()) {
      reason = fmt::format("it needs {}, but node {} reaches its time limit in {}", time_text(needed),
                           node.info.name, time_text(std::max<Time>(node.info.expires - now_, 0)));
    }
  }
  return reason;
}

JobReason ControlStore::explain_wait(const BatchJob& job, const GangRecord& gang) const {
  if (std::string excluded = explain_exclusions(job); !excluded.empty())
    return {WaitReason::unusable_nodes, excluded};
  GangState state = state_of(gang);
  const JobSpec& spec = batch_.spec(job);
  if (state.reason == WaitReason::infeasible && spec.launch != JobLaunch::once && spec.nodes > 1)
    state.waiting += fmt::format("; --launch needs {} separate nodes", spec.nodes);
  if (state.reason == WaitReason::infeasible &&
      options_.types.empty())  // An autoscaler may have larger nodes.
    state.waiting += describe_largest(gang.spec->demand.bundles.front(), nodes_);
  auto has_fault = [](const auto& entry) {
    return entry.second.phase != NodePhase::dead && entry.second.health.has_faults();
  };
  bool lacks_nodes = state.reason == WaitReason::infeasible || state.reason == WaitReason::unusable_nodes;
  if (lacks_nodes && std::ranges::any_of(nodes_, has_fault))
    state.waiting += "; some nodes or GPUs are out of service (see `troupe list nodes`)";
  if (state.reason == WaitReason::unusable_nodes) state.waiting += describe_closed_nodes(nodes_);
  for (NodeId suspect : suspects_to_avoid(job))
    state.waiting += fmt::format("; it avoids node {}, on which it has failed", nodes_.at(suspect).info.name);
  return {state.reason, state.waiting};
}

JobReason ControlStore::reason_of(const BatchJob& job, Time now) const {
  const GangRecord* record = job.state == JobState::waiting ? gang(job.gang) : nullptr;
  JobReason reason = record != nullptr ? explain_wait(job, *record) : batch_.obstacle(job, now);
  if (job.state == JobState::running && reason.text.empty())
    reason.text = job.history.back().message;  // The attempt is ending.
  reason.text = job.note + (job.note.empty() || reason.text.empty() ? "" : "; ") + reason.text;
  return reason;
}

}  // namespace troupe::gcs
