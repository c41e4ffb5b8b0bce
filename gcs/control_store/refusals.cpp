// Keeps a job's actors and gangs off the nodes that cannot run its program.
//
// Such nodes are excluded only while another node could hold the work. Otherwise the work goes to one of
// them and fails there with the reason, instead of waiting forever.
#include <algorithm>

#include "gcs/control_store/control_store.h"
#include "gcs/placement/topology_plan.h"

namespace troupe::gcs {

std::vector<NodeId> ControlStore::excluded_nodes(const ActorRecord& record) const {
  const std::set<NodeId>& refusing = jobs_.at(record.job).refusing_nodes;
  const Seat& seat = record.spec->seat;
  bool is_bound = (seat.gang && !seat.elsewhere) || !record.spec->node.empty() || !record.home.empty();
  if (refusing.empty() || is_bound) return {};
  auto could_hold = [&](const auto& entry) {
    const NodeSlots* slots = placement_.node(entry.first);
    return slots != nullptr && !refusing.contains(entry.first) && slots->could_hold(record.spec->resources);
  };
  if (std::none_of(nodes_.begin(), nodes_.end(), could_hold)) return {};
  return {refusing.begin(), refusing.end()};
}

std::vector<NodeId> ControlStore::excluded_nodes(const GangRecord& record) const {
  const Demand& demand = record.spec->demand;
  std::vector<NodeId> excluded;
  if (job_of_gang(demand.id)) {
    excluded = excluded_for_job(demand.id);
    if (const BatchJob* job = batch_job_of(demand.id)) {
      for (NodeId id : suspects_to_avoid(*job)) excluded.push_back(id);
    }
    return excluded;
  }
  for (const std::string& name : record.spec->excluded_nodes) {
    if (NodeId id = node_named(name)) excluded.push_back(id);
  }
  const JobRecord* job = this->job(record.job);
  if (job == nullptr || job->refusing_nodes.empty()) return excluded;
  auto empty_nodes = placement_.empty_hosts();
  std::vector<Host> others;
  for (const auto& [id, slots] : empty_nodes) {
    if (!job->refusing_nodes.contains(id) && std::count(excluded.begin(), excluded.end(), id) == 0)
      others.push_back({id, &slots, 0});
  }
  if (plan_in_topology(others, demand.bundles, demand.strategy, topology_levels(), demand.topology))
    excluded.insert(excluded.end(), job->refusing_nodes.begin(), job->refusing_nodes.end());
  return excluded;
}

bool ControlStore::can_move(const ActorRecord& record) const {
  const GangRecord* gang = this->gang(record.spec->seat.gang);
  if (gang == nullptr || record.spec->seat.elsewhere) return !excluded_nodes(record).empty();
  if (gang->job != record.job) return false;
  std::vector<NodeId> excluded = excluded_nodes(*gang);
  return std::any_of(excluded.begin(), excluded.end(),
                     [&](NodeId id) { return jobs_.at(record.job).refusing_nodes.contains(id); });
}

void ControlStore::on_refusal(ProcessId process, const Cause& why, Actions& out) {
  const ProcessRecord& refused = processes_.at(process);
  auto job = jobs_.find(refused.job);
  if (job == jobs_.end()) return process_over(process, why, out);
  bool is_new = job->second.refusing_nodes.insert(refused.node).second;
  std::set<GangId> gangs;
  refused.hosted.each([&](const ActorRecord& record) {
    if (record.spec->seat.gang && !record.spec->seat.elsewhere && can_move(record))
      gangs.insert(record.spec->seat.gang);
  });
  process_over(process, why, out, true);
  for (GangId id : gangs) {
    auto gang = gangs_.find(id);
    if (gang == gangs_.end()) continue;
    // Members that have not finished starting have no state to lose, so they move without using a restart.
    gang->second.actors.each([&](ActorRecord& member) {
      if (member.phase == ActorPhase::starting) incarnation_over(member, why, Lease::held, true, out, false);
    });
    warn_gang(gang->second, 0, why->message, out);
  }
  if (is_new) update_exclusions();
}

void ControlStore::update_exclusions() {
  for (auto& [id, job] : jobs_) {
    if (job.refusing_nodes.empty()) continue;
    nodes_changed_ = true;
    settled_changes_ = ~std::uint64_t{0};
    std::vector<ActorRecord*> waiting;
    job.actors.each([&](ActorRecord& record) {
      if (placement_.waits(record.spec->actor)) waiting.push_back(&record);
    });
    for (auto record = waiting.rbegin(); record != waiting.rend(); ++record) {
      withdraw(**record);
      enqueue(**record);
    }
  }
}

}  // namespace troupe::gcs
