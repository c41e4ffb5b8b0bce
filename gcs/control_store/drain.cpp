// Drains nodes: warns their actors, and then evicts them.
#include <fmt/core.h>

#include <algorithm>

#include "gcs/control_store/control_store.h"

namespace troupe::gcs {

void ControlStore::on(NodeDrain& e, Actions& out) {
  NodeId id = node_named(e.name);
  if (!id) {
    reply(e.request, Error(ErrorKind::not_found, fmt::format("node {} not found", e.name)), turn_, out);
    return;
  }
  NodeRecord& node = nodes_.at(id);
  node.draining = e.on;
  drained_.erase({std::exchange(node.leave_by, 0), id});
  bool clears_faults = !e.on && e.clears_faults && !node.faults.empty();
  if (clears_faults) {
    node.faults.clear();
    apply_faults(id);
    persist(Table::nodes, id.value, out);
  }
  if (node.phase == NodePhase::alive) placement_.set_open(id, accepts_work(node));
  reconsider_gangs();
  if (e.on && e.notice >= 0) drain(id, e.notice, out);
  reply(e.request, Done{"node " + e.name}, clears_faults ? turn_ : 0, out);
}

void ControlStore::drain(NodeId id, Time notice, Actions& out) {
  NodeRecord& node = nodes_.at(id);
  node.leave_by = now_ + notice;
  node.evicted_actors.reset();
  std::string why = fmt::format("node {} is being drained", node.info.name);
  std::vector<GangId> gangs;
  for (const auto& [gang, record] : gangs_) {
    const std::vector<Part>& parts = *placement_.bundles().parts(gang);
    if (std::any_of(parts.begin(), parts.end(), [&](const Part& part) { return part.node == id; }))
      gangs.push_back(gang);
  }
  for (GangId gang : gangs) {
    evict_batch_job(gang, AttemptCause::drained, why, notice);
    gangs_.at(gang).was_evicted = true;
    warn_gang(gangs_.at(gang), notice, why, out);
  }
  if (notice == 0) return empty_node(id, out);
  drained_.insert({node.leave_by, id});
  for (ProcessId process : node.processes) {
    // Members of a gang were already warned with their gang.
    bool is_warned = processes_.at(process).hosted.any(
        [](const ActorRecord& record) { return record.bundle != kAnyBundle; });
    if (!is_warned) out.push_back({0, Warn{process, notice, why}});
  }
  end_drain_if_alone(id, out);
}

void ControlStore::empty_node(NodeId id, Actions& out) {
  NodeRecord& node = nodes_.at(id);
  drained_.erase({node.leave_by, id});
  std::vector<ActorRecord*> there;
  for (ProcessId process : node.processes)
    processes_.at(process).hosted.each([&](ActorRecord& record) { there.push_back(&record); });
  if (node.evicted_actors)
    std::erase_if(there,
                  [&](const ActorRecord* one) { return !node.evicted_actors->contains(one->spec->actor); });
  for (ActorRecord* record : there) move_out(*record, why_emptied(node), out);
}

// Other actors may need such an actor to save their work, so it is evicted after them.
bool ControlStore::serves_others(const ActorRecord& record) {
  return record.spec->durability && record.bundle == kAnyBundle;
}

void ControlStore::end_drain_if_alone(NodeId id, Actions& out) {
  auto node = nodes_.find(id);
  if (node == nodes_.end() || node->second.leave_by == 0) return;
  for (ProcessId process : node->second.processes) {
    bool is_last =
        !processes_.at(process).hosted.any([](const ActorRecord& one) { return !serves_others(one); });
    if (!is_last) return;
  }
  empty_node(id, out);
}

// An actor that cannot be restarted keeps running for its whole grace period.
void ControlStore::on(Ready& e, Actions& out) {
  auto process = processes_.find(e.process);
  if (process == processes_.end() || !process->second.node) return;
  const NodeRecord& node = nodes_.at(process->second.node);
  std::vector<std::pair<ActorRecord*, std::string>> leaving;
  process->second.hosted.each([&](ActorRecord& record) {
    if (record.spec->max_restarts == 0 || serves_others(record)) return;
    if (record.leaves) {
      leaving.emplace_back(&record, "preempted by other work");
    } else if (record.bundle == kAnyBundle) {
      bool is_spared = node.evicted_actors && !node.evicted_actors->contains(record.spec->actor);
      if (node.leave_by != 0 && !is_spared) leaving.emplace_back(&record, why_emptied(node));
    } else if (const GangRecord* of = gang(record.spec->seat.gang); of->phase == GangPhase::leaving) {
      leaving.emplace_back(&record, of->why);
    }
  });
  for (auto& [record, why] : leaving) move_out(*record, why, out);
}

}  // namespace troupe::gcs
