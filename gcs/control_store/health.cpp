// Takes nodes and GPUs out of service, and moves their work away (docs/operations/health.md).
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "core/os/process_tree.h"
#include "gcs/control_store/control_store.h"
#include "gcs/control_store/fault_plans.h"

namespace troupe::gcs {
namespace {

constexpr Time kEvictionGrace = 30'000;

std::int32_t gpu_count_of(const NodeRecord& node) {
  return static_cast<std::int32_t>(node.info.resources.units("gpu") / Resources::kOne);
}

}  // namespace

bool ControlStore::accepts_work(const NodeRecord& node) const {
  if (node.draining || node.info.is_unchecked || !node.unknown_tasks.empty()) return false;
  return !node.health.has_faults() || !node.health.closes_node(is_autoscaled(node));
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
    if (!node->second.health.end(fault)) continue;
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
  if (!node.health.add(std::move(fault), gpu_count_of(node), now_)) return;
  persist(Table::nodes, id.value, out);
  evict_for_faults(id, out);
}

void ControlStore::apply_faults(NodeId id) {
  NodeRecord& node = nodes_.at(id);
  for (std::int32_t gpu = 0; gpu < gpu_count_of(node); ++gpu)
    placement_.set_gpu_in_service(id, static_cast<std::uint16_t>(gpu), node.health.is_in_service(gpu));
  if (node.health.is_evicting() && node.health.evicting_fault() == nullptr) {
    drained_.erase({std::exchange(node.leave_by, 0), id});
    node.health.end_eviction();
  }
  update_openness(id);
}

void ControlStore::evict_for_faults(NodeId id, Actions& out) {
  const NodeRecord& node = nodes_.at(id);
  if (!node.health.has_faults() || node.phase == NodePhase::dead) return;
  apply_faults(id);
  for (const NodeFault& fault : node.health.faults()) {
    if (fault.gpu == NodeFault::kWholeNode) continue;
    // There is no grace period, because a checkpoint from this GPU could be corrupt.
    const EvictionPlan plan = plan_gpu_eviction(*this, id, fault.gpu);
    const std::string why = fault.describe(node.info.name);
    evict_gangs(plan.gangs, why, 0, out);
    for (ActorId actor : plan.actors) move_out(actors_.at(actor), why, out);
  }
  if (const NodeFault* fault = node.health.evicting_fault()) evict_from_node(id, *fault, out);
}

void ControlStore::evict_gangs(const std::vector<GangId>& gangs, const std::string& why, Time grace,
                               Actions& out) {
  for (GangId gang : gangs) {
    evict_batch_job(gang, AttemptCause::drained, why, grace);
    if (auto found = gangs_.find(gang); found != gangs_.end()) warn_gang(found->second, grace, why, out);
  }
}

void ControlStore::evict_from_node(NodeId id, const NodeFault& fault, Actions& out) {
  std::optional<EvictionPlan> plan = plan_node_eviction(*this, id, fault);
  if (!plan) return;
  NodeRecord& node = nodes_.at(id);
  const std::string why = fault.describe(node.info.name);
  evict_gangs(plan->gangs, why, kEvictionGrace, out);
  if (node.leave_by != 0) return;
  node.leave_by = now_ + kEvictionGrace;
  drained_.insert({node.leave_by, id});
  node.health.begin_eviction(std::move(plan->actors));
  for (ProcessId process : plan->emptied_workers) out.push_back({0, Warn{process, kEvictionGrace, why}});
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
  NodeFilter others = filter_of(*record->spec);
  others.excluded_ids = excluded_for_job(job.gang);
  others.excluded_ids.insert(others.excluded_ids.end(), suspects.begin(), suspects.end());
  return fits_when_idle(*this, record->spec->demand, others) ? suspects : std::vector<NodeId>();
}

}  // namespace troupe::gcs
