// Places gangs, and evicts them after a preemption or the loss of a node.
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "gcs/control_store/control_store.h"
#include "gcs/control_store/program_text.h"

namespace troupe::gcs {

namespace {

bool alike(const GangSpec& a, const GangSpec& b) {
  return a.demand.strategy == b.demand.strategy && a.demand.bundles == b.demand.bundles &&
         a.demand.topology == b.demand.topology && a.demand.queue == b.demand.queue &&
         a.excluded_nodes == b.excluded_nodes && a.allowed_nodes == b.allowed_nodes &&
         a.takes_whole_nodes == b.takes_whole_nodes;
}

}  // namespace

// An infeasible gang is withheld from the scheduler, because it would occupy the reservation.
void ControlStore::judge_gangs(Actions& out) {
  EmptyCluster cluster(*this);
  list_limited_nodes();
  judged_ = nullptr;
  for (auto& [id, record] : gangs_) {
    if (record.phase != GangPhase::waiting || record.removed) continue;
    if (judged_ == nullptr || !alike(*judged_, *record.spec)) judged_chance_ = cluster.judge(*record.spec);
    judged_ = record.spec;
    apply_judgement(record, out);
    scheduler_.set_filter(id, filter_of(record));
  }
}

// Consecutive gangs often have the same shape.
void ControlStore::judge_new(GangRecord& record, Actions& out) {
  if (judged_ == nullptr || !alike(*judged_, *record.spec))
    judged_chance_ = EmptyCluster(*this).judge(*record.spec);
  judged_ = record.spec;
  apply_judgement(record, out);
  scheduler_.set_filter(record.spec->demand.id, filter_of(record));
}

void ControlStore::apply_judgement(GangRecord& record, Actions& out) {
  bool is_possible = judged_chance_ == Chance::now, may_be = judged_chance_ == Chance::later;
  bool had_hope = std::exchange(record.may_be, may_be);
  if (record.infeasible != is_possible) {
    if (had_hope && !may_be && !is_possible) announce(record, out);
    return;
  }
  record.infeasible = !is_possible;
  if (is_possible) {
    scheduler_.submit(demand_of(record), now_);
    update_lineage(record);
    settled_changes_ = ~std::uint64_t{0};
  } else {
    scheduler_.ended(record.spec->demand.id, now_);
  }
  announce(record, out);
}

void ControlStore::settle_gangs(Actions& out) {
  if (gangs_.empty() && alone_ == 0) return;
  if (std::exchange(nodes_changed_, false)) judge_gangs(out);
  std::optional<Time> due = scheduler_.wake_at();
  if (settled_changes_ == placement_.changes() && !(due && *due <= now_)) return;
  // A node that has not reconnected since the head restarted may have room, or may already run a waiting job.
  bool awaits_nodes = !deadlines_.empty() && std::ranges::any_of(nodes_, [](const auto& entry) {
    return entry.second.phase == NodePhase::awaited;
  });
  if (awaits_nodes && now_ < scheduling_resumes_) return;
  scheduler_.allow_preemption(!awaits_nodes);
  Decisions decisions;
  scheduler_.decide(placement_.hosts(), now_, decisions);
  for (const Start& start : decisions.start)
    gangs_.count(start.gang) != 0 ? place_gang(start, out) : place_alone(start, out);
  for (const Preempt& preempt : decisions.preempt) {
    if (gangs_.count(preempt.victim) == 0) {
      warn_actor(actors_.at({preempt.victim.value}), preempt.leave_by - now_, {"preempted by other work"},
                 out);
      continue;
    }
    GangRecord& victim = gangs_.at(preempt.victim);
    std::string why = "preempted by " + describe_requester(*this, preempt.in_favor_of);
    if (preempt.is_overdue) why.insert(0, "exceeded the estimate on which it was backfilled, and was ");
    evict_batch_job(preempt.victim, preempt.is_overdue ? AttemptCause::overran : AttemptCause::preempted, why,
                    0);
    victim.was_evicted = true;
    warn_gang(victim, victim.spec->demand.notice, why, out);
  }
  std::map<NodeId, Resources> held;
  for (const Held& one : scheduler_.held()) held[one.node].add(one.wanted);
  placement_.hold(std::move(held));
  settled_changes_ = placement_.changes();
}

void ControlStore::place_gang(const Start& start, Actions& out) {
  GangRecord& record = gangs_.at(start.gang);
  record.phase = GangPhase::placed;
  record.was_evicted = false;
  ++record.epoch;
  scheduler_.started(start.gang, placement_.place_gang(start.gang, start.nodes), now_, start.backfilled);
  persist(Table::gangs, start.gang.value, out);
  open_allocation(record);
  start_batch_job(start);
  announce(record, out);
}

// The gang's actors can save their work during the grace period.
void ControlStore::warn_gang(GangRecord& record, Time notice, Eviction eviction, Actions& out) {
  if (record.phase != GangPhase::placed || record.removed) return;
  if (!record.unchecked_nodes.empty())  // Its members have not been sent to their nodes.
    move_starting_members(record, std::make_shared<Error>(ErrorKind::actor_died, eviction.why), out);
  GangId id = record.spec->demand.id;
  record.phase = GangPhase::leaving;
  record.leave_by = now_ + notice;
  record.eviction = std::move(eviction);
  placement_.close_gang(id);
  if (notice <= 0) return empty_gang(record, out);
  std::set<ProcessId> processes;
  record.actors.each([&](const ActorRecord& member) {
    if (member.node) processes.insert(member.process);
  });
  for (ProcessId process : processes) out.push_back({0, Warn{process, notice, record.eviction.why}});
  leaving_.insert({record.leave_by, id});
  gang_left(id, out);
}

void ControlStore::leave_if_broken(GangId id, Actions& out) {
  auto at = gangs_.find(id);
  if (at == gangs_.end()) return;
  if (job_of_gang(id)) return note_lost_nodes(id);
  for (const Part& part : *placement_.bundles().parts(id)) {
    if (placement_.node(part.node) != nullptr) continue;
    const NodeRecord* node = this->node(part.node);
    return warn_gang(at->second, 0,
                     "node " + (node == nullptr ? to_string(part.node) : node->info.name) + " was lost", out);
  }
}

void ControlStore::empty_gang(GangRecord& record, Actions& out) {
  GangId id = record.spec->demand.id;
  leaving_.erase({record.leave_by, id});
  record.actors.each([&](ActorRecord& member) { move_out(member, record.eviction, out); });
  gang_left(id, out);
}

// The actor restarts with its gang, if it is restartable. This does not count as a failure.
void ControlStore::move_out(ActorRecord& record, const Eviction& eviction, Actions& out) {
  if (record.phase != ActorPhase::starting && record.phase != ActorPhase::alive) return;
  auto why =
      std::make_shared<Error>(*failure(ErrorKind::actor_died, "it was evicted: " + eviction.why, record));
  why->cause = eviction.cause;
  incarnation_over(record, std::move(why), Lease::held, record.spec->max_restarts != 0, out, false);
}

void ControlStore::gang_left(GangId id, Actions& out) {
  auto at = gangs_.find(id);
  if (at == gangs_.end() || placement_.bundles().live(id) != 0) return;
  GangRecord& record = at->second;
  if (record.removed) {
    if (!record.actors.empty()) return;  // They are about to terminate.
    leaving_.erase({record.leave_by, id});
    placement_.remove_gang(id);
    scheduler_.ended(id, now_);
    gangs_.erase(at);
    if (gangs_.empty()) placement_.hold({});
  } else if (record.phase == GangPhase::leaving && !job_of_gang(id)) {  // A job releases its own gang.
    leaving_.erase({record.leave_by, id});
    placement_.leave_gang(id);
    scheduler_.yielded(id, now_);
    if (record.eviction.cause) {  // After its time limit, it goes to the end of the queue.
      record.submitted = now_;
      record.infeasible = true;
      scheduler_.ended(id, now_);
    }
    record.phase = GangPhase::waiting;
    reconsider_gangs();  // It may have become infeasible.
  } else {
    return;
  }
  close_allocation(id.value, now_, out);
  persist(Table::gangs, id.value, out);
}

}  // namespace troupe::gcs
