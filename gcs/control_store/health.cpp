// Takes nodes and GPUs out of service, and moves their work away (docs/operations/health.md).
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "core/os/process_tree.h"
#include "gcs/control_store/control_store.h"
#include "gcs/placement/topology_plan.h"

namespace troupe::gcs {
namespace {

constexpr Time kEvictionGrace = 30'000;
constexpr std::size_t kMaxFaultReasonBytes = 500, kMaxFaults = 256;

// Returns the fault for which the node's work is evicted, or null.
const NodeFault* fault_of_whole_node(const NodeRecord& node) {
  auto found = std::find_if(node.faults.begin(), node.faults.end(), [](const NodeFault& fault) {
    return fault.gpu == NodeFault::kWholeNode && fault.evicts_work();
  });
  return found == node.faults.end() ? nullptr : &*found;
}

bool has_slot(const GpuSlots& gpus, std::int32_t gpu) {
  return std::find(gpus.begin(), gpus.end(), gpu) != gpus.end();
}

// The hosts then point into the result, whose elements keep their addresses when it is moved.
std::deque<NodeSlots> make_hosts_idle(std::vector<Host>& hosts) {
  std::deque<NodeSlots> idle;
  for (Host& host : hosts) host.slots = &idle.emplace_back(host.slots->total());
  return idle;
}

}  // namespace

// The autoscaler replaces a node of its own as a whole, so one bad GPU closes it.
bool ControlStore::accepts_work(const NodeRecord& node) const {
  if (node.draining || node.info.is_unchecked || !node.unknown_tasks.empty()) return false;
  bool has_closing_fault = std::ranges::count(node.faults, NodeFault::kWholeNode, &NodeFault::gpu) > 0;
  return !has_closing_fault && (node.faults.empty() || !is_autoscaled(node));
}

void ControlStore::on(FaultsReported& e, Actions& out) {
  auto node = nodes_.find(e.node);
  if (node == nodes_.end() || node->second.phase != NodePhase::alive)
    return reply(e.request, Done{}, turn_, out);
  for (NodeFault& fault : e.faults) {
    if (!fault.is_over) {
      add_fault(e.node, std::move(fault), out);
      continue;
    }
    auto is_it = [&](const NodeFault& known) { return known.gpu == fault.gpu && known.cause == fault.cause; };
    if (std::erase_if(node->second.faults, is_it) == 0) continue;
    apply_faults(e.node);
    persist(Table::nodes, e.node.value, out);
  }
  if (e.is_checked && std::exchange(node->second.info.is_unchecked, false)) {
    update_openness(e.node);
    persist(Table::nodes, e.node.value, out);
  }
  reply(e.request, Done{}, turn_, out);
}

void ControlStore::add_fault(NodeId id, NodeFault fault, Actions& out) {
  NodeRecord& node = nodes_.at(id);
  bool is_known = std::any_of(node.faults.begin(), node.faults.end(), [&](const NodeFault& known) {
    return known.gpu == fault.gpu && known.cause == fault.cause;
  });
  bool is_valid =
      fault.gpu >= NodeFault::kWholeNode && fault.gpu < node.info.resources.units("gpu") / Resources::kOne;
  if (is_known || !is_valid || node.faults.size() >= kMaxFaults) return;
  fault.reason.resize(std::min(fault.reason.size(), kMaxFaultReasonBytes));
  fault.since = now_;
  node.faults.push_back(std::move(fault));
  persist(Table::nodes, id.value, out);
  evict_for_faults(id, out);
}

void ControlStore::apply_faults(NodeId id) {
  NodeRecord& node = nodes_.at(id);
  for (std::int32_t gpu = 0; gpu < node.info.resources.units("gpu") / Resources::kOne; ++gpu) {
    bool is_healthy = std::none_of(node.faults.begin(), node.faults.end(),
                                   [&](const NodeFault& fault) { return fault.gpu == gpu; });
    placement_.set_gpu_in_service(id, static_cast<std::uint16_t>(gpu), is_healthy);
  }
  if (node.evicted_actors && fault_of_whole_node(node) == nullptr) {
    drained_.erase({std::exchange(node.leave_by, 0), id});
    node.evicted_actors.reset();
  }
  update_openness(id);
}

void ControlStore::evict_for_faults(NodeId id, Actions& out) {
  const NodeRecord& node = nodes_.at(id);
  if (node.faults.empty() || node.phase == NodePhase::dead) return;
  apply_faults(id);
  for (const NodeFault& fault : node.faults) {
    if (fault.gpu != NodeFault::kWholeNode) evict_from_gpu(id, fault, out);
  }
  if (const NodeFault* fault = fault_of_whole_node(node)) evict_from_node(id, *fault, out);
}

// There is no grace period, because a checkpoint from this GPU could be corrupt.
void ControlStore::evict_from_gpu(NodeId id, const NodeFault& fault, Actions& out) {
  const NodeRecord& node = nodes_.at(id);
  std::string why = fault.describe(node.info.name);
  std::vector<GangId> gangs;
  for (const auto& entry : gangs_) {
    const std::vector<Part>& parts = *placement_.bundles().parts(entry.first);
    auto holds_it = [&](const Part& part) { return part.node == id && has_slot(part.gpus, fault.gpu); };
    if (std::any_of(parts.begin(), parts.end(), holds_it)) gangs.push_back(entry.first);
  }
  for (GangId gang : gangs) {
    evict_batch_job(gang, AttemptCause::drained, why, 0);
    if (auto found = gangs_.find(gang); found != gangs_.end()) warn_gang(found->second, 0, why, out);
  }
  std::vector<ActorRecord*> holders;
  for (ProcessId process : node.processes) {
    processes_.at(process).hosted.each([&](ActorRecord& record) {
      if (has_slot(record.gpus, fault.gpu)) holders.push_back(&record);
    });
  }
  for (ActorRecord* record : holders) move_out(*record, why, out);
}

bool ControlStore::can_restart_elsewhere(const ActorRecord& record) {
  return record.spec->max_restarts != 0 && record.spec->node.empty() && record.home.empty();
}

std::string ControlStore::why_emptied(const NodeRecord& node) {
  const NodeFault* fault = node.evicted_actors ? fault_of_whole_node(node) : nullptr;
  return fault != nullptr ? fault->describe(node.info.name)
                          : fmt::format("node {} is being drained", node.info.name);
}

// A fault on many nodes probably has a shared cause, such as a network file system or a broken check.
bool ControlStore::is_widespread(const NodeFault& fault) const {
  std::size_t alive = 0, affected = 0;
  for (const auto& entry : nodes_) {
    if (entry.second.phase == NodePhase::dead) continue;
    ++alive;
    affected += std::ranges::count(entry.second.faults, fault.cause, &NodeFault::cause) > 0 ? 1 : 0;
  }
  return affected > std::max<std::size_t>(1, alive / 10);
}

// The node may still do correct work, so an eviction must not be worse than staying.
void ControlStore::evict_from_node(NodeId id, const NodeFault& fault, Actions& out) {
  NodeRecord& node = nodes_.at(id);
  if (is_widespread(fault)) return;
  std::vector<Host> others = placement_.hosts();
  std::deque<NodeSlots> idle = make_hosts_idle(others);
  for (const NodeType& type : options_.types) {
    for (std::uint32_t i = 0; i < std::min<std::uint32_t>(type.max, 1024); ++i)
      others.push_back({{~std::uint64_t{0} - others.size()}, &idle.emplace_back(type.resources), 0});
  }

  std::string why = fault.describe(node.info.name);
  std::vector<GangId> gangs;
  for (const auto& entry : gangs_) {
    const std::vector<Part>& parts = *placement_.bundles().parts(entry.first);
    if (std::none_of(parts.begin(), parts.end(), [&](const Part& part) { return part.node == id; })) continue;
    const Demand& demand = entry.second.spec->demand;
    bool can_restart = job_of_gang(entry.first) || !entry.second.actors.any([](const ActorRecord& member) {
      return member.spec->max_restarts == 0 || !member.home.empty();
    });
    if (can_restart &&
        plan_in_topology(others, demand.bundles, demand.strategy, topology_levels(), demand.topology))
      gangs.push_back(entry.first);
  }
  for (GangId gang : gangs) {
    evict_batch_job(gang, AttemptCause::drained, why, kEvictionGrace);
    if (auto found = gangs_.find(gang); found != gangs_.end())
      warn_gang(found->second, kEvictionGrace, why, out);
  }
  if (node.leave_by != 0) return;
  node.leave_by = now_ + kEvictionGrace;
  drained_.insert({node.leave_by, id});
  node.evicted_actors.emplace();
  for (ProcessId process : node.processes) {
    bool stays = false;
    processes_.at(process).hosted.each([&](const ActorRecord& record) {
      auto could_hold = [&](const Host& host) { return host.slots->fits(record.spec->resources); };
      if (record.bundle == kAnyBundle && can_restart_elsewhere(record) &&
          std::ranges::any_of(others, could_hold))
        node.evicted_actors->insert(record.spec->actor);
      else
        stays = true;
    });
    if (!stays) out.push_back({0, Warn{process, kEvictionGrace, why}});
  }
}

void ControlStore::report_task(const TaskStatus& status, Actions& out) {
  if (!batch_.expects(status.key)) return;
  const BatchJob* job = batch_.job(status.key.job);
  const JobId submission = job->submission;
  const std::vector<std::string> nodes = job->history.back().nodes;
  bool has_exited = status.cause == AttemptCause::exited;
  std::uint64_t version = failures_.suspects_version();
  if (has_exited && status.status != 0 && job->history.back().cause == AttemptCause::none)
    failures_.failed(submission, status.key.job, nodes[status.key.rank], *owner_of(status.key.job));
  batch_.report(status, now_);
  job = batch_.job(status.key.job);
  if (has_exited && job != nullptr && job->state == JobState::succeeded) {
    for (const std::string& name : failures_.succeeded(submission, status.key.job, nodes)) {
      std::string reason = fmt::format("{} different jobs failed only on this node, and succeeded on others",
                                       options_.max_job_failures);
      if (NodeId id = node_named(name)) add_fault(id, {NodeFault::kWholeNode, "job_failures", reason}, out);
    }
  }
  if (failures_.suspects_version() == version) return;
  reconsider_gangs();
}

// A retry on another node shows whether the job or the node is at fault. The result depends on which nodes
// are open, so closing a node must make settle_gangs() judge and decide again.
std::vector<NodeId> ControlStore::suspects_to_avoid(const BatchJob& job) const {
  std::vector<NodeId> suspects;
  for (const std::string& name : failures_.suspects_of(job.submission, job_of_gang(job.gang))) {
    if (NodeId id = node_named(name)) suspects.push_back(id);
  }
  // The node may lack the job's account, working directory or program.
  for (const JobAttempt& attempt : job.history) {
    if (attempt.cause != AttemptCause::exited || attempt.status != kCannotRunStatus) continue;
    NodeId id = node_named(attempt.failed_node);
    if (id && std::ranges::count(suspects, id) == 0) suspects.push_back(id);
  }
  const GangRecord* record = gang(job.gang);
  if (suspects.empty() || record == nullptr) return {};
  std::vector<NodeId> unusable = excluded_for_job(job.gang);
  for (NodeId id : nodes_named(record->spec->excluded_nodes)) unusable.push_back(id);
  unusable.insert(unusable.end(), suspects.begin(), suspects.end());
  std::vector<Host> others = placement_.hosts();
  std::erase_if(others,
                [&](const Host& host) { return std::count(unusable.begin(), unusable.end(), host.id) > 0; });
  const Demand& demand = record->spec->demand;
  auto could_hold = [&](std::vector<Host> hosts) {
    std::deque<NodeSlots> idle = make_hosts_idle(hosts);
    return plan_in_topology(hosts, demand.bundles, demand.strategy, topology_levels(), demand.topology)
        .has_value();
  };
  // All jobs of a large array may be here, and the first node usually settles the question.
  bool fits_elsewhere = (!others.empty() && could_hold({others.front()})) || could_hold(others);
  return fits_elsewhere ? suspects : std::vector<NodeId>();
}

}  // namespace troupe::gcs
