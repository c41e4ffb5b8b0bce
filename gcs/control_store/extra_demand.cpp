// Actors that exceed their batch job's reservation become extra demand in the job's queue. On a cluster with
// queues or users, all other actors that reserve resources wait in a queue in the same way.
#include <algorithm>
#include <utility>

#include "core/auth/login.h"
#include "core/base/labels.h"
#include "gcs/control_store/control_store.h"

namespace troupe::gcs {

bool ControlStore::waits_in_queue(const ActorSpec& spec) const {
  bool has_seat = spec.seat.gang && !spec.seat.elsewhere;
  return !spec.resources.empty() && !has_seat && (queues_ || !spec.queue.empty() || !spec.user.empty());
}

std::string ControlStore::queue_of(const ActorSpec& spec) const {
  if (const GangRecord* of = gang(spec.seat.gang)) return of->spec->demand.queue;
  return spec.queue.empty() ? kDefaultQueue : spec.queue;
}

std::int32_t ControlStore::priority_of(const ActorSpec& spec) const {
  const GangRecord* of = gang(spec.seat.gang);
  return of != nullptr ? of->spec->demand.priority : 0;
}

Demand ControlStore::demand_of(const ActorRecord& record) const {
  Demand demand;
  demand.id = {record.spec->actor.value};  // It is unique, as actors and gangs share one ID space.
  demand.bundles = {record.spec->resources};
  if (const std::string& node = record.home.empty() ? record.spec->node : record.home; !node.empty())
    demand.bundles.front().set_units(name_label(node), Resources::kOne);
  demand.queue = queue_of(*record.spec);
  demand.priority = priority_of(*record.spec);
  demand.user = record.spec->user;
  demand.login = login_of(user_of(record.job));
  demand.notice = bounds_of(demand.queue).bounded_grace(kActorGracePeriod);
  // As without queues, actors are spread over the nodes. GPUs are packed, to keep whole nodes free.
  if (record.spec->resources.units(kGpuName) == 0) demand.strategy = Strategy::spread;
  if (const GangRecord* of = gang(record.spec->seat.gang)) {
    demand.strategy = Strategy::pack;
    demand.preemptible = of->spec->demand.preemptible;
    demand.notice = of->spec->demand.notice;
  }
  return demand;
}

void ControlStore::submit(ActorRecord& record, Time waited) {
  Demand demand = demand_of(record);
  demand.submitted = now_ - waited;
  const Resources wanted = demand.bundles.front();
  scheduler_.submit(std::move(demand), now_);
  update_lineage(record);
  NodeFilter filter = filter_of(record);
  auto is_alternative = [&](const Host& host) {
    return host.slots->fits(wanted) && filter.admits(host) &&
           std::ranges::count(record.avoided, host.id) == 0;
  };
  if (!record.avoided.empty() && std::ranges::any_of(placement_.hosts(), is_alternative))
    filter.excluded_ids.insert(filter.excluded_ids.end(), record.avoided.begin(), record.avoided.end());
  scheduler_.set_filter({record.spec->actor.value}, std::move(filter));
  record.queued = true;
  ++alone_;
  settled_changes_ = ~std::uint64_t{0};
}

void ControlStore::count_in_queue(ActorRecord& record) {
  submit(record);
  scheduler_.started({record.spec->actor.value}, {{record.node, record.gpus}}, now_);
  update_expected_end(record.spec->actor.value);
}

// The first queues also apply to the actors that exist already.
void ControlStore::move_actors_into_queues() {
  std::vector<ActorId> ids;
  for (const auto& [id, record] : actors_)
    if (!record.queued && waits_in_queue(*record.spec)) ids.push_back(id);
  std::ranges::sort(ids);
  for (ActorId id : ids) {
    ActorRecord& record = actors_.at(id);
    if (record.node && record.bundle == kAnyBundle && !record.lender) count_in_queue(record);
    if (placement_.waits(id)) enqueue(record);
  }
}

// Submits the actors that did not fit into their gang.
void ControlStore::submit_beyond(Actions& out) {
  if (beyond_.empty()) return;
  for (ActorId id : std::exchange(beyond_, {})) {
    auto at = actors_.find(id);
    if (at == actors_.end() || !placement_.waits(id) || at->second.queued) continue;
    if (gang(at->second.spec->seat.gang) != nullptr || waits_in_queue(*at->second.spec))
      submit(at->second);
    else
      enqueue(at->second);  // It is placed as if it had no gang.
  }
  settle_gangs(out);
}

void ControlStore::withdraw(ActorRecord& record) {
  if (std::exchange(record.eviction, nullptr))
    std::erase_if(leaving_, [&](const auto& one) { return one.second.value == record.spec->actor.value; });
  if (!std::exchange(record.queued, false)) return;
  if (--alone_ == 0 && gangs_.empty()) placement_.hold({});
  scheduler_.ended({record.spec->actor.value}, now_);
  settled_changes_ = ~std::uint64_t{0};
}

void ControlStore::place_alone(const Start& start, Actions& out) {
  ActorRecord& record = actors_.at({start.gang.value});
  Grant grant = placement_.grant(record.spec->actor, start.nodes.front());
  scheduler_.started(start.gang, {{grant.node, grant.gpus}}, now_);
  begin_incarnation(record, std::move(grant), out);
}

void ControlStore::warn_actor(ActorRecord& record, Time notice, Eviction eviction, Actions& out) {
  if (notice > 0) out.push_back({0, Warn{record.process, notice, eviction.why}});
  if (!record.eviction) record.eviction = std::make_unique<Eviction>(std::move(eviction));
  leaving_.insert({now_ + notice, {record.spec->actor.value}});
}

}  // namespace troupe::gcs
