// Moves the journals of durable actors off a node that an operator or the autoscaler empties. The head copies
// a journal while its actor has no process, and the actor's home changes only if no incarnation has started
// meanwhile.
#include <fmt/core.h>

#include <algorithm>
#include <tuple>

#include "gcs/control_store/control_store.h"

namespace troupe::gcs {
namespace {

// A trial may have been placed on a node that does not have the actor's state.
bool has_state_at_home(const ActorRecord& record) {
  bool is_trial = record.upgrade && record.upgrade->is_trial;
  return record.served && !record.is_deleted() && (!is_trial || record.upgrade->from_home == record.home);
}

}  // namespace

bool ControlStore::must_leave_home(const ActorRecord& record) const {
  if (record.home.empty() || record.node || record.is_deleted() || ending_) return false;
  const NodeRecord* home = node(node_named(record.home));
  if (home == nullptr) return false;
  return (home->drain && home->drain->empty_by != 0) || (home->draining && is_autoscaled(*home));
}

bool ControlStore::wants(const MoveJournal& move) const {
  const ActorRecord* record = actor(move.actor);
  return record != nullptr && must_leave_home(*record) && has_state_at_home(*record);
}

void ControlStore::request_journal_move(ActorRecord& record, Actions& out) {
  if (!must_leave_home(record)) return;
  if (has_state_at_home(record)) return out.push_back({turn_, MoveJournal{record.spec->actor}});
  record.home.clear();
  persist(record, out);
  enqueue_anew(record);
}

std::vector<const ActorRecord*> ControlStore::journals_on(const std::string& node) const {
  std::vector<const ActorRecord*> all;
  for (const auto& [id, record] : actors_)
    if (record.home == node && has_state_at_home(record)) all.push_back(&record);
  return all;
}

std::vector<NodeId> ControlStore::journal_destinations(const ActorRecord& record) const {
  const ActorSpec& spec = *record.spec;
  if (!spec.node.empty()) return {};
  NodeFilter filter = filter_of_queue(queue_of(spec));
  std::vector<NodeId> found;
  for (const auto& [id, node] : nodes_) {
    bool is_lasting = !is_autoscaled(node) && node.info.expires == 0;
    if (node.phase != NodePhase::alive || !accepts_work(node) || !is_lasting) continue;
    bool runs_program = !jobs_.at(record.job).refusing_nodes.contains(id);
    const NodeSlots& slots = *placement_.node(id);
    if (runs_program && slots.could_hold(spec.resources) && filter.admits(slots.total())) found.push_back(id);
  }
  std::ranges::sort(found, {}, [&](NodeId id) {
    return std::tuple(!placement_.node(id)->free().covers(spec.resources), placement_.live(id), id);
  });
  return found;
}

// An upgrade has several specs, which must agree about the store.
bool ControlStore::wants(const JournalMoved& move) const {
  if (!wants(MoveJournal{move.actor})) return false;
  const ActorRecord& record = actors_.at(move.actor);
  bool is_changing = record.next_spec || (record.upgrade && record.upgrade->to_spec);
  return record.incarnation == move.incarnation && record.home == move.from &&
         !(move.to.empty() && is_changing);
}

void ControlStore::on(JournalMoved& e, Actions& out) {
  if (!wants(e)) return reply(e.request, Error(ErrorKind::cancelled, "the copy is out of date"), 0, out);
  ActorRecord& record = actors_.at(e.actor);
  record.home = e.to;
  if (e.to.empty()) {
    auto spec = std::make_shared<ActorSpec>(*record.spec);
    spec->durability->place = Durability::Place::store;
    record.spec = std::move(spec);
  }
  if (record.upgrade && record.upgrade->is_trial) record.upgrade->from_home = e.to;
  persist(record, out);
  enqueue_anew(record);
  request_journal_move(record, out);  // The new node may have been drained meanwhile.
  reply(e.request, Done{"actor " + to_string(e.actor)}, record.written, out);
}

}  // namespace troupe::gcs
