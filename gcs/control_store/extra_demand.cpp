// Actors that exceed their batch job's reservation become extra demand in the job's queue. The actors that
// users start outside of a batch job wait in a queue in the same way.
#include <utility>

#include "core/base/labels.h"
#include "gcs/control_store/control_store.h"

namespace troupe::gcs {

void ControlStore::submit(ActorRecord& record, const GangRecord* of) {
  Demand demand;
  demand.id = {record.spec->actor.value};  // It is unique, as actors and gangs share one ID space.
  demand.bundles = {record.spec->resources};
  if (const std::string& node = record.home.empty() ? record.spec->node : record.home; !node.empty())
    demand.bundles.front().set_units(name_label(node), Resources::kOne);
  demand.queue = record.spec->queue;
  demand.user = record.spec->user;
  if (of != nullptr) {
    demand.queue = of->spec->demand.queue;
    demand.priority = of->spec->demand.priority;
    demand.preemptible = of->spec->demand.preemptible;
    demand.notice = of->spec->demand.notice;
  }
  demand.submitted = now_;
  scheduler_.submit(std::move(demand), now_);
  scheduler_.exclude({record.spec->actor.value}, excluded_nodes(record));
  record.queued = true;
  ++alone_;
  settled_changes_ = ~std::uint64_t{0};
}

// Submits the actors that did not fit into their gang.
void ControlStore::submit_beyond(Actions& out) {
  if (beyond_.empty()) return;
  for (ActorId id : std::exchange(beyond_, {})) {
    auto at = actors_.find(id);
    if (at == actors_.end() || !placement_.waits(id) || at->second.queued) continue;
    if (const GangRecord* of = gang(at->second.spec->seat.gang);
        of != nullptr || !at->second.spec->queue.empty())
      submit(at->second, of);
    else
      enqueue(at->second);  // It is placed as if it had no gang.
  }
  settle_gangs(out);
}

void ControlStore::withdraw(ActorRecord& record) {
  if (!std::exchange(record.queued, false)) return;
  if (std::exchange(record.leaves, false))
    std::erase_if(leaving_, [&](const auto& one) { return one.second.value == record.spec->actor.value; });
  --alone_;
  scheduler_.ended({record.spec->actor.value}, now_);
  settled_changes_ = ~std::uint64_t{0};
}

void ControlStore::place_alone(const Start& start, Actions& out) {
  ActorRecord& record = actors_.at({start.gang.value});
  Grant grant = placement_.grant(record.spec->actor, start.nodes.front());
  scheduler_.started(start.gang, {{grant.node, grant.gpus}}, now_);
  begin_incarnation(record, std::move(grant), out);
}

void ControlStore::warn_alone(const Preempt& preempt, Actions& out) {
  ActorRecord& record = actors_.at({preempt.victim.value});
  const GangRecord* of = gang(record.spec->seat.gang);
  Time notice = of == nullptr ? 0 : of->spec->demand.notice;
  record.leaves = true;
  out.push_back({0, Warn{record.process, notice, "preempted by other work"}});
  leaving_.insert({now_ + notice, preempt.victim});
}

}  // namespace troupe::gcs
