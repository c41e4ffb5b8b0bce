// Drains nodes: warns their actors, and then evicts them.
#include <fmt/core.h>

#include <algorithm>

#include "gcs/control_store/control_store.h"

namespace troupe::gcs {
namespace {

constexpr std::size_t kMaxDrainReasonBytes = 500;

}  // namespace

void ControlStore::on(NodeDrain& e, Actions& out) {
  NodeId id = e.is_by_operator ? latest_node(e.name) : node_named(e.name);
  if (!id) {
    reply(e.request, Error(ErrorKind::not_found, fmt::format("node {} not found", e.name)), turn_, out);
    return;
  }
  NodeRecord& node = nodes_.at(id);
  if (e.is_by_operator) {
    if (e.reason.empty() && node.drain) e.reason = node.drain->reason;
    node.drain.reset();
    if (e.on) node.drain = {e.reason.substr(0, kMaxDrainReasonBytes), e.notice < 0 ? 0 : now_ + e.notice};
    if (!e.on) node.health.clear();
    has_new_dead_nodes_ = true;
    persist(Table::nodes, id.value, out);
  } else if (node.drain && (!e.on || e.notice < 0)) {
    return reply(e.request, Done{"node " + e.name}, 0, out);
  }
  node.draining = e.on || node.is_closed;
  drained_.erase({std::exchange(node.leave_by, 0), id});
  apply_faults(id);
  if (e.on && e.notice >= 0) drain(id, e.notice, out);
  reply(e.request, Done{"node " + e.name}, e.is_by_operator ? turn_ : 0, out);
}

// A node that is down may still have batch jobs, which wait for its agent.
void ControlStore::drain(NodeId id, Time notice, Actions& out) {
  NodeRecord& node = nodes_.at(id);
  bool is_dead = node.phase == NodePhase::dead;
  drained_.erase({node.leave_by, id});
  node.leave_by = is_dead ? 0 : now_ + notice;
  node.health.end_eviction();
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
  if (is_dead) return;
  std::set<ActorId> at_home;
  for (const auto& [actor, record] : actors_)
    if (record.home == node.info.name) at_home.insert(actor);
  for (ActorId actor : at_home) request_journal_move(actors_.at(actor), out);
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
  std::erase_if(there, [&](const ActorRecord* one) { return node.health.spares(one->spec->actor); });
  for (ActorRecord* record : there) move_out(*record, node.health.why_work_leaves(node.info.name), out);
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
  std::vector<std::pair<ActorRecord*, Eviction>> leaving;
  process->second.hosted.each([&](ActorRecord& record) {
    if (record.spec->max_restarts == 0 || serves_others(record)) return;
    if (record.eviction) {
      leaving.emplace_back(&record, *record.eviction);
    } else if (record.bundle == kAnyBundle) {
      bool is_spared = node.health.spares(record.spec->actor);
      if (node.leave_by != 0 && !is_spared)
        leaving.emplace_back(&record, node.health.why_work_leaves(node.info.name));
    } else if (const GangRecord* of = gang(record.spec->seat.gang); of->phase == GangPhase::leaving) {
      leaving.emplace_back(&record, of->eviction);
    }
  });
  for (auto& [record, why] : leaving) move_out(*record, why, out);
}

}  // namespace troupe::gcs
