#include "gcs/deadlocks/leftovers.h"

#include <algorithm>

#include "core/auth/login.h"
#include "core/base/labels.h"

namespace troupe::gcs {
namespace {

constexpr Time kNodeReturnTime = 600'000;             // A node that has left may only be rebooting.
constexpr const char* kRunningJobs = "running jobs";  // It counts like a resource.

bool takes_from_nodes(const Holder& holder) {
  return holder.gang != nullptr || (holder.actor->bundle == kAnyBundle && !holder.actor->lender);
}

bool holds_any_of(const Holder& holder, const Resources& resources) {
  return std::ranges::any_of(resources.all(),
                             [&](const auto& one) { return holder.held.units(one.first) > 0; });
}

// Holders may have more CPUs than there are, after they have taken back what they had lent.
void occupy(NodeSlots* slots, Resources held, const GpuSlots& gpus) {
  std::int64_t cpus = held.units("cpu");
  held.set_units("cpu", 0);
  if (slots != nullptr && slots->claim(held, gpus)) slots->take_cpu_back(cpus);
}

// Returns 0 if the queue has no limit on that resource.
std::int64_t limit_in(const Queue& queue, const std::string& resource) {
  std::int64_t limit = queue.limit.units(resource), quota = queue.quota.units(resource);
  if (queue.borrows || quota == 0) return limit;
  return limit > 0 ? std::min(limit, quota) : quota;
}

std::vector<const Queue*> queue_and_ancestors(const QueueTree& tree, const std::string& name) {
  std::vector<const Queue*> path;
  for (const Queue* queue = find_queue(tree, name); queue != nullptr; queue = find_queue(tree, queue->parent))
    path.push_back(queue);
  return path;
}

Resources total_of(const Demand& demand) {
  Resources total;
  for (const Resources& bundle : demand.bundles) total.add(bundle);
  return total;
}

}  // namespace

std::vector<Holder> holders_of(const ControlStore& core) {
  std::vector<Holder> holders;
  for (const auto& [id, gang] : core.gangs())
    if (gang.phase != GangPhase::waiting)
      holders.push_back({id.value, total_of(gang.spec->demand), nullptr, &gang});
  for (const auto& [id, actor] : core.actors()) {
    if (!actor.node || actor.spec->resources.empty()) continue;
    holders.push_back({id.value, actor.spec->resources, &actor, nullptr});
    if (actor.lends) holders.back().held.set_units("cpu", 0);
  }
  std::ranges::sort(holders, {}, &Holder::id);
  return holders;
}

Leftovers::Leftovers(const ControlStore& core, std::vector<const Holder*> staying, Time now)
    : core_(core), staying_(std::move(staying)), cluster_(core) {
  for (const auto& [id, node] : core.nodes()) {
    bool may_return = node.phase == NodePhase::dead && now - node.lost_at < kNodeReturnTime &&
                      core.latest_node(node.info.name) == id;
    if (may_return) cluster_.expect(node.info);
  }
  for (const Holder* holder : staying_) {
    if (holder->gang != nullptr) {
      const Demand& demand = holder->gang->spec->demand;
      const std::vector<Part>& parts = *core.placement().bundles().parts(demand.id);
      for (std::size_t i = 0; i < parts.size(); ++i)
        occupy(cluster_.slots_of(parts[i].node), demand.bundles[i], parts[i].gpus);
    } else if (takes_from_nodes(*holder)) {
      occupy(cluster_.slots_of(holder->actor->node), holder->held, holder->actor->gpus);
    }
  }
}

std::optional<Shortage> Leftovers::shortage_in(const Queue& queue, const std::string* login,
                                               const Resources& wanted, std::int64_t limit) const {
  if (limit == 0) return std::nullopt;
  const auto& [resource, units] = wanted.all().front();
  Shortage shortage{wanted, queue.name, {}, login != nullptr};
  std::int64_t used = 0;
  for (const Holder* holder : staying_) {
    const Allocation* allocation = core_.allocation(holder->id);
    bool counts_as_job = resource == kRunningJobs && job_of_gang({holder->id});
    std::int64_t held = counts_as_job ? Resources::kOne : holder->held.units(resource);
    if (allocation == nullptr || held == 0 ||
        (login != nullptr && login_of(allocation->terms.user) != *login) ||
        std::ranges::count(queue_and_ancestors(*core_.queues(), allocation->queue), &queue) == 0)
      continue;
    used += held;
    shortage.holders.push_back(holder->id);
  }
  return used > 0 && used + units > limit ? std::optional(shortage) : std::nullopt;
}

std::optional<Shortage> Leftovers::shortage_at_limit(const Demand& demand) const {
  if (!core_.queues()) return std::nullopt;
  Resources total = total_of(demand);
  if (demand.is_job) total.set_units(kRunningJobs, Resources::kOne);
  for (const Queue* queue : queue_and_ancestors(*core_.queues(), demand.queue)) {
    Resources user_limit = queue->user_limit;
    user_limit.set_units(kRunningJobs, queue->user_jobs * Resources::kOne);
    for (const auto& [resource, units] : total.all()) {
      Resources wanted;
      wanted.set_units(resource, units);
      if (auto found = shortage_in(*queue, nullptr, wanted, limit_in(*queue, resource))) return found;
      if (auto found = shortage_in(*queue, &demand.login, wanted, user_limit.units(resource))) return found;
    }
  }
  return std::nullopt;
}

std::optional<Shortage> Leftovers::shortage_on_nodes(const GangSpec& gang) const {
  if (cluster_.judge(gang) != Chance::never) return std::nullopt;
  const Resources wanted = total_of(gang.demand);
  Shortage shortage;
  for (const auto& [resource, units] : wanted.all()) {
    GangSpec narrowed = gang;
    for (Resources& bundle : narrowed.demand.bundles) {
      std::int64_t kept = bundle.units(resource);
      bundle = {};
      bundle.set_units(resource, kept);
    }
    if (cluster_.judge(narrowed) == Chance::never) shortage.lacking.set_units(resource, units);
  }
  if (shortage.lacking.empty()) shortage.lacking = wanted;  // Each is available, but not all in one place.
  for (const Holder* holder : staying_)
    if (takes_from_nodes(*holder) && holds_any_of(*holder, shortage.lacking))
      shortage.holders.push_back(holder->id);
  return shortage.holders.empty() ? std::nullopt : std::optional(shortage);
}

std::optional<Shortage> Leftovers::shortage_of(const GangRecord& gang) const {
  std::optional<Shortage> shortage = shortage_at_limit(core_.demand_of(gang));
  return shortage ? shortage : shortage_on_nodes(*gang.spec);
}

template <class IsInside>
bool Leftovers::fits_inside(NodeSlots slots, const Resources& wanted, IsInside is_inside,
                            Shortage& shortage) const {
  if (!slots.could_hold(wanted)) return false;
  for (const Holder* holder : staying_) {
    if (holder->actor == nullptr || !is_inside(*holder->actor)) continue;
    occupy(&slots, holder->held, holder->actor->gpus);
    if (holds_any_of(*holder, wanted)) shortage.holders.push_back(holder->id);
  }
  return slots.fits(wanted);
}

// An actor may use a bundle of its gang, or what the worker has reserved in which its program runs.
bool Leftovers::fits_in_reservation(const ActorRecord& actor, Shortage& shortage) const {
  const ActorSpec& spec = *actor.spec;
  const GangRecord* gang = core_.gang(spec.seat.gang);
  const std::vector<Part>* parts =
      gang != nullptr ? core_.placement().bundles().parts(spec.seat.gang) : nullptr;
  for (std::uint32_t bundle = 0; parts != nullptr && bundle < parts->size(); ++bundle) {
    if (spec.seat.bundle != kAnyBundle && spec.seat.bundle != bundle) continue;
    auto is_member = [&](const ActorRecord& one) {
      return one.bundle == bundle && one.spec->seat.gang == spec.seat.gang;
    };
    NodeSlots slots(gang->spec->demand.bundles[bundle], (*parts)[bundle].gpus);
    if (fits_inside(std::move(slots), spec.resources, is_member, shortage)) return true;
  }
  const ActorRecord* lender = core_.lender_for(actor);
  auto is_borrower = [&](const ActorRecord& one) { return one.lender == lender->spec->actor; };
  return lender != nullptr &&
         fits_inside({lender->spec->resources, lender->gpus}, spec.resources, is_borrower, shortage);
}

std::optional<Shortage> Leftovers::shortage_of(const ActorRecord& actor) const {
  const ActorSpec& spec = *actor.spec;
  Shortage inside{spec.resources, {}, {}};
  if (spec.resources.empty() || fits_in_reservation(actor, inside)) return std::nullopt;
  if (spec.seat.gang && !spec.seat.elsewhere)
    return inside.holders.empty() ? std::nullopt : std::optional(inside);
  GangSpec alone;
  alone.demand = core_.demand_of(actor);
  const std::string& node = actor.home.empty() ? spec.node : actor.home;
  std::optional<Shortage> shortage = shortage_at_limit(alone.demand);
  if (!shortage) shortage = shortage_on_nodes(alone);
  if (!shortage) return std::nullopt;
  shortage->lacking.set_units(name_label(node), 0);
  std::ranges::copy(inside.holders, std::back_inserter(shortage->holders));
  return shortage;
}

}  // namespace troupe::gcs
