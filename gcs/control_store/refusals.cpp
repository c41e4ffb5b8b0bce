// Keeps a job's actors and gangs off the nodes that cannot run its program.
//
// Such nodes are excluded only while another node could hold the work. Otherwise the work goes to one of
// them and fails there with the reason, instead of waiting forever.
//
// A gang moves as a whole, which would cost a running member its state. So the members of a gang on several
// nodes start only when each of those nodes has checked the program.
#include <algorithm>
#include <utility>

#include "gcs/control_store/control_store.h"
#include "gcs/placement/topology_plan.h"

namespace troupe::gcs {

std::vector<NodeId> ControlStore::excluded_nodes(const ActorRecord& record) const {
  const std::set<NodeId>& refusing = jobs_.at(record.job).refusing_nodes;
  const Seat& seat = record.spec->seat;
  bool is_bound = (seat.gang && !seat.elsewhere) || !record.spec->node.empty() || !record.home.empty();
  if (refusing.empty() || is_bound) return {};
  NodeFilter filter = filter_of_queue(queue_of(*record.spec));
  auto could_hold = [&](const auto& entry) {
    const NodeSlots* slots = placement_.node(entry.first);
    return slots != nullptr && !refusing.contains(entry.first) && slots->could_hold(record.spec->resources) &&
           filter.admits(slots->total());
  };
  if (std::none_of(nodes_.begin(), nodes_.end(), could_hold)) return {};
  return {refusing.begin(), refusing.end()};
}

std::vector<NodeId> ControlStore::excluded_nodes(const GangRecord& record) const {
  const Demand& demand = record.spec->demand;
  if (job_of_gang(demand.id)) {
    std::vector<NodeId> excluded = excluded_for_job(demand.id);
    if (const BatchJob* job = batch_job_of(demand.id)) {
      for (NodeId id : suspects_to_avoid(*job)) excluded.push_back(id);
    }
    return excluded;
  }
  const JobRecord* job = this->job(record.job);
  if (job == nullptr || job->refusing_nodes.empty()) return {};
  NodeFilter filter = filter_of(*record.spec);
  filter.excluded_ids.assign(job->refusing_nodes.begin(), job->refusing_nodes.end());
  auto empty_nodes = placement_.empty_hosts();
  std::vector<Host> others;
  for (const auto& [id, slots] : empty_nodes)
    if (filter.admits(slots.total(), id)) others.push_back({id, &slots, 0});
  if (!plan_in_topology(others, demand.bundles, demand.strategy, topology_levels(), demand.topology))
    return {};
  return filter.excluded_ids;
}

bool ControlStore::can_move(const ActorRecord& record) const {
  const GangRecord* gang = this->gang(record.spec->seat.gang);
  if (gang == nullptr || record.spec->seat.elsewhere) return !excluded_nodes(record).empty();
  return gang->job == record.job && can_move(*gang);
}

bool ControlStore::can_move(const GangRecord& gang) const {
  std::vector<NodeId> excluded = excluded_nodes(gang);
  return std::any_of(excluded.begin(), excluded.end(),
                     [&](NodeId id) { return jobs_.at(gang.job).refusing_nodes.contains(id); });
}

// These members have no state to lose, so they move without using a restart.
void ControlStore::move_starting_members(GangRecord& gang, const Cause& why, Actions& out) {
  gang.unchecked_nodes.clear();
  gang.actors.each([&](ActorRecord& member) {
    if (member.phase == ActorPhase::starting) incarnation_over(member, why, Lease::held, true, out, false);
  });
}

void ControlStore::move_gang(GangRecord& gang, const Cause& why, Actions& out) {
  move_starting_members(gang, why, out);
  warn_gang(gang, 0, why->message, out);
}

// The first member of each placement starts the check. It is skipped if the nodes could not download the
// program, because it has no manifest or its driver has exited. After a restart of the head, it is also
// skipped for a gang that is already running.
void ControlStore::start_program_check(const ActorRecord& member, Actions& out) {
  if (member.bundle == kAnyBundle || member.spec->seat.elsewhere) return;
  GangRecord& gang = gangs_.at(member.spec->seat.gang);
  const JobRecord& job = jobs_.at(member.job);
  if (gang.job != member.job || job.ended || job.info.manifest.files.empty()) return;
  if (std::exchange(gang.checked_epoch, gang.epoch) == gang.epoch) return;
  if (gang.actors.any([](const ActorRecord& other) { return other.phase == ActorPhase::alive; })) return;
  std::set<NodeId> nodes;
  for (const Part& part : *placement_.bundles().parts(member.spec->seat.gang)) nodes.insert(part.node);
  if (nodes.size() == 1) return;
  std::erase_if(nodes, [&](NodeId node) { return job.capable_nodes.contains(node); });
  gang.unchecked_nodes = std::move(nodes);
  for (NodeId node : gang.unchecked_nodes) ask_node_about_program(node, gang, out);
}

// A node that is away is asked when it returns.
void ControlStore::ask_node_about_program(NodeId node, const GangRecord& gang, Actions& out) {
  if (nodes_.at(node).phase != NodePhase::alive) return;
  if (const JobRecord* owner = job(gang.job); owner != nullptr && !owner->ended) {
    nodes_.at(node).jobs.insert(gang.job);
    start_job(node, gang.job, out);
  }
  out.push_back({turn_, CheckProgram{node, gang.job, gang.spec->demand.id, gang.epoch}});
}

bool ControlStore::awaits_program_check(const ActorRecord& record) const {
  if (record.phase != ActorPhase::starting || record.bundle == kAnyBundle) return false;
  return !gangs_.at(record.spec->seat.gang).unchecked_nodes.empty();
}

void ControlStore::on(ProgramChecked& e, Actions& out) {
  auto found = gangs_.find(e.gang);
  if (found == gangs_.end() || found->second.epoch != e.epoch) return;
  GangRecord& gang = found->second;
  if (gang.unchecked_nodes.erase(e.node) == 0) return;
  auto job = jobs_.find(gang.job);
  if (job != jobs_.end() && e.can_run) job->second.capable_nodes.insert(e.node);
  if (job != jobs_.end() && e.refusal) {
    bool is_new = job->second.refusing_nodes.insert(e.node).second;
    bool moves = !gang.removed && can_move(gang);
    if (moves) move_gang(gang, e.refusal, out);
    if (is_new) update_exclusions();
    if (moves) return;
  }
  if (!gang.unchecked_nodes.empty()) return;
  gang.actors.each([&](const ActorRecord& member) {
    if (member.phase == ActorPhase::starting) send_place(member, out);
  });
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
    if (auto gang = gangs_.find(id); gang != gangs_.end()) move_gang(gang->second, why, out);
  }
  if (is_new) update_exclusions();
}

void ControlStore::update_exclusions() {
  for (auto& [id, job] : jobs_) {
    if (job.refusing_nodes.empty()) continue;
    reconsider_gangs();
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
