// Decides which workers should return their reservations between two pieces of work (docs/design/policy.md).
#include <algorithm>

#include "core/base/labels.h"
#include "gcs/control_store/control_store.h"

namespace troupe::gcs {

// A waiting actor or gang.
struct ControlStore::Contender {
  std::string queue;
  std::int32_t priority = 0;
  std::uint32_t holders = 0;  // Of its program, or of its user's batch jobs in that queue.
  Resources total;
  std::vector<Resources> bundles = {};  // The distinct ones.
  bool needs_separate_nodes = false;
  bool is_next = false;  // The scheduler keeps what becomes free for it.
  std::string node = {};
  const NodeFilter* filter = nullptr;
  Seat seat = {};
  GangId id = {};
};

namespace {

constexpr std::size_t kMaxScannedActors = 256;  // In each line.

bool has_common_resource(const Resources& one, const Resources& other) {
  return std::ranges::any_of(
      one.all(), [&](const auto& entry) { return !is_label(entry.first) && other.units(entry.first) > 0; });
}

// Returns whether `held` has something that the node lacks for `wanted`. Unless `is_kept`, it must have all
// of that, because its holder would otherwise get it back before the rest is free.
bool supplies(const NodeSlots& slots, const Resources& held, const Resources& bundle, const Resources& wanted,
              bool is_kept) {
  if (!slots.could_hold(bundle)) return false;
  bool has_fragmented_gpus = slots.free().covers(bundle) && !slots.fits(bundle);
  bool has_some = false, has_all = true;
  for (const auto& [name, units] : wanted.all()) {
    bool is_lacking = slots.free().units(name) < std::min(units, slots.total().units(name));
    if (is_label(name) || !(is_lacking || (has_fragmented_gpus && name == kGpuName))) continue;
    has_some = has_some || held.units(name) > 0;
    has_all = has_all && held.units(name) > 0;
  }
  return has_some && (is_kept || has_all);
}

}  // namespace

std::vector<ControlStore::Contender> ControlStore::contenders_of(JobId holder) const {
  std::vector<Contender> all;
  // A worker gains nothing by giving way to work that its successor would overtake.
  JobId unit = jobs_.at(holder).unit;
  for (const Placement::Line& line : placement_.lines()) {
    std::set<JobId> seen{holder};
    std::size_t scanned = 0;
    for (auto at = line.actors.begin(); at != line.actors.end() && ++scanned <= kMaxScannedActors; ++at) {
      const ActorRecord& record = actors_.at(at->second);
      if (!seen.insert(record.job).second || placement_.needs_another_node(at->second)) continue;
      if (scheduler_.is_overtaken_by({at->second.value}, unit)) continue;
      all.push_back({.queue = queue_of(*record.spec),
                     .priority = priority_of(*record.spec),
                     .holders = jobs_.at(record.job).holders,
                     .total = line.wanted,
                     .bundles = {line.wanted},
                     .is_next = scheduler_.has_reservation({at->second.value}),
                     .node = line.affinity,
                     .filter = &line.filter,
                     .seat = line.seat,
                     .id = {at->second.value}});
    }
  }
  auto is_other_gang = [&](GangId id) { return gangs_.contains(id) && gangs_.at(id).job != holder; };
  for (const Scheduler::LineHead& head : scheduler_.line_heads(is_other_gang)) {
    if (scheduler_.is_overtaken_by(head.gang, unit)) continue;
    const GangRecord* record = gang(head.gang);
    const Demand& demand = record->spec->demand;
    Contender& one = all.emplace_back(Contender{demand.queue, demand.priority});
    if (const JobRecord* program = job(record->job))
      one.holders = program->holders;
    else
      one.holders = allocations_.running_batch_jobs(user_of(record->job), demand.queue);
    for (const Resources& bundle : demand.bundles) {
      one.total.add(bundle);
      if (one.bundles.empty() || one.bundles.back() != bundle) one.bundles.push_back(bundle);
    }
    one.needs_separate_nodes = demand.strategy == Strategy::strict_spread;
    one.is_next = scheduler_.has_reservation(head.gang);
    one.filter = head.filter;
    one.id = head.gang;
  }
  return all;
}

bool ControlStore::has_better_claim(const Contender& contender, const ActorRecord& holder,
                                    const Resources& held) const {
  switch (scheduler_.precedence({contender.queue, contender.total}, {queue_of(*holder.spec), held})) {
    case Precedence::waiting:
      return true;
    case Precedence::running:
      return false;
    case Precedence::balanced:
      return contender.holders == 0;
    case Precedence::same_queue:
      break;
  }
  if (std::int32_t own = priority_of(*holder.spec); contender.priority != own)
    return contender.priority > own;
  return contender.holders == 0 || contender.holders + 2 <= jobs_.at(holder.job).holders;
}

// `held` is reserved directly from the node.
bool ControlStore::is_wanted(const std::vector<Contender>& contenders, const ActorRecord& holder,
                             const Resources& held, NodeId id) const {
  const NodeSlots* slots = placement_.node(id);
  if (slots == nullptr) return false;
  const NodeRecord& node = nodes_.at(id);
  if (!accepts_work(node)) return true;
  return std::ranges::any_of(contenders, [&](const Contender& one) {
    if ((one.seat.gang && !one.seat.elsewhere) || !has_common_resource(one.total, held)) return false;
    GangId own = holder.bundle == kAnyBundle ? GangId{holder.spec->actor.value} : holder.spec->seat.gang;
    if (std::optional<bool> holds = scheduler_.holds_user_limit(own, one.id))
      return *holds && has_better_claim(one, holder, held);
    auto is_supplied = [&](const Resources& bundle) {
      return supplies(*slots, held, bundle, one.needs_separate_nodes ? bundle : one.total, one.is_next);
    };
    bool may_use_node =
        (one.node.empty() || one.node == node.info.name) && one.filter->admits(slots->total(), id);
    bool is_blocked = scheduler_.is_at_limit({one.queue, one.total}) ||
                      (may_use_node && std::ranges::any_of(one.bundles, is_supplied));
    return is_blocked && has_better_claim(one, holder, held);
  });
}

bool ControlStore::is_wanted(const std::vector<Contender>& contenders, const ActorRecord& holder,
                             bool with_gang) const {
  const Resources& held = holder.own_resources();
  if (!holder.node || holder.ending || held.empty()) return false;
  if (holder.bundle == kAnyBundle) return is_wanted(contenders, holder, held, holder.node);
  GangId id = holder.spec->seat.gang;
  if (with_gang && !job_of_gang(id)) {
    const std::vector<Part>& parts = *placement_.bundles().parts(id);
    for (std::size_t i = 0; i < parts.size(); ++i)
      if (is_wanted(contenders, holder, gangs_.at(id).spec->demand.bundles[i], parts[i].node)) return true;
  }
  return std::ranges::any_of(contenders, [&](const Contender& one) {
    return one.seat.gang == id && has_common_resource(one.total, held) && has_better_claim(one, holder, held);
  });
}

bool ControlStore::should_give_way(ActorId id, bool with_gang) const {
  const ActorRecord* record = actor(id);
  return record != nullptr && record->node && is_wanted(contenders_of(record->job), *record, with_gang);
}

std::vector<ActorId> ControlStore::wanted_workers(ProcessId spawner) const {
  std::vector<ActorId> wanted;
  const ProcessRecord* from = process(spawner);
  const JobRecord* owner = from != nullptr ? job(from->job) : nullptr;
  if (owner == nullptr) return wanted;
  std::vector<Contender> contenders = contenders_of(from->job);
  if (contenders.empty()) return wanted;  // A worker notices a drain by itself.
  owner->actors.each([&](const ActorRecord& record) {
    if (record.spawner() == spawner && is_wanted(contenders, record, false))
      wanted.push_back(record.spec->actor);
  });
  return wanted;
}

}  // namespace troupe::gcs
