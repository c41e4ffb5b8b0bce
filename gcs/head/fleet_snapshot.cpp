#include "gcs/head/fleet_snapshot.h"

#include <algorithm>
#include <set>
#include <utility>

#include "gcs/control_store/program_text.h"

namespace troupe::gcs {
namespace {

constexpr std::size_t kMaxWishes = 10'000;  // In one snapshot.
constexpr Time kPlacementMargin = 1'000;    // The scheduler stops using a node this long before it must.

// The remaining limits of the queues. Work beyond a limit needs no node.
class QueueCapacity {
 public:
  explicit QueueCapacity(const ControlStore& core) {
    if (!core.queues()) return;
    for (const Queue& queue : core.queues()->queues) queues_[queue.name] = {&queue, {}};
    for (const QueueView& view : core.scheduler().queues()) {
      if (auto at = queues_.find(view.name); at != queues_.end()) at->second.used = view.used;
    }
  }

  // Returns how many of `count` requests fit within the queue's limit, and charges them to it.
  std::uint64_t take(const std::string& name, const Resources& each, std::uint64_t count) {
    for (auto at = queues_.find(name); at != queues_.end(); at = queues_.find(at->second.queue->parent)) {
      for (const auto& [resource, units] : each.all()) {
        const std::vector<std::string>& forbidden = at->second.queue->forbidden;
        if (std::find(forbidden.begin(), forbidden.end(), resource) != forbidden.end()) return 0;
        std::int64_t max = limit(*at->second.queue, resource);
        if (max == 0) continue;
        std::int64_t left = std::max<std::int64_t>(0, max - at->second.used.units(resource));
        count = std::min(count, static_cast<std::uint64_t>(left / units));
      }
    }
    for (auto at = queues_.find(name); at != queues_.end(); at = queues_.find(at->second.queue->parent)) {
      for (const auto& [resource, units] : each.all()) {
        std::int64_t used = at->second.used.units(resource);
        at->second.used.set_units(resource, used + units * static_cast<std::int64_t>(count));
      }
    }
    return count;
  }

 private:
  struct Known {
    const Queue* queue;
    Resources used;
  };
  static std::int64_t limit(const Queue& queue, const std::string& resource) {  // 0 means no limit.
    std::int64_t max = queue.limit.units(resource), quota = queue.quota.units(resource);
    if (queue.borrows || quota == 0) return max;
    return max == 0 ? quota : std::min(max, quota);
  }
  std::map<std::string, Known> queues_;
};

// The head sees no calls, so it assumes that a running program calls the sleeping actors of its executable.
bool has_active_actors(const ControlStore& core, const NodeRecord& node,
                       const std::set<std::string>& running) {
  return std::any_of(node.processes.begin(), node.processes.end(), [&](ProcessId id) {
    return core.process(id)->hosted.any([&](const ActorRecord& one) {
      return !core.can_sleep(one) || running.contains(core.job(one.job)->info.executable);
    });
  });
}

void add_gangs(const ControlStore& core, QueueCapacity& capacity, std::vector<Wish>& out) {
  for (const auto& [id, record] : core.gangs()) {
    if (record.phase != GangPhase::waiting || record.removed || out.size() >= kMaxWishes) continue;
    const Demand& demand = record.spec->demand;
    Resources all;
    for (const Resources& bundle : demand.bundles) all.add(bundle);
    if (capacity.take(demand.queue, all, 1) == 0) continue;
    out.push_back(
        {demand.bundles, demand.strategy, 1, describe_requester(core, id), core.required_lifetime(id)});
    out.back().level = demand.topology.required;
    if (!out.back().level.empty()) out.back().levels = core.topology_levels();
  }
}

void add_actors(const ControlStore& core, bool wakes, QueueCapacity& capacity, std::vector<Wish>& out) {
  for (const Placement::Line& line : core.placement().lines()) {
    // Adding nodes does not help an actor that needs a specific node or a bundle of a gang.
    if (!line.affinity.empty() || (line.seat.gang && !line.seat.elsewhere)) continue;
    if (out.size() >= kMaxWishes) return;
    std::uint64_t count = line.actors.size();
    const ActorRecord* first = core.actor(line.actors.begin()->second);
    if (line.wanted.empty()) {  // Any one node can host all of them.
      auto awake = std::find_if(line.actors.begin(), line.actors.end(), [&](const auto& one) {
        return wakes || !core.can_sleep(*core.actor(one.second));
      });
      if (awake == line.actors.end()) continue;
      first = core.actor(awake->second);
      count = 1;
    }
    const GangRecord* of = core.gang(line.seat.gang);
    const std::string& queue = of != nullptr ? of->spec->demand.queue : first->spec->queue;
    if (!queue.empty()) count = capacity.take(queue, line.wanted, count);
    if (count == 0) continue;
    std::string who = "actor " + to_string(first->spec->actor);
    if (first->spec->user.empty()) who += " (" + first->spec->class_name + ")";  // Everybody can read this.
    out.push_back({{line.wanted}, Strategy::pack, count, std::move(who)});
  }
}

std::pair<std::int64_t, std::int64_t> size_of(const Wish& wish) {
  std::pair<std::int64_t, std::int64_t> max;
  for (const Resources& bundle : wish.bundles)
    max = std::max(max, {bundle.units("gpu"), bundle.units("cpu")});
  return max;
}

}  // namespace

FleetSnapshot take_fleet_snapshot(const ControlStore& core, const std::map<std::string, std::uint64_t>& held,
                                  bool wakes, Time now) {
  FleetSnapshot snapshot;
  snapshot.missing = core.missing_nodes();
  std::set<std::string> running;
  for (const auto& [id, job] : core.jobs()) {
    if (!job.ended) running.insert(job.info.executable);
  }
  std::set<std::string> awaited;  // The nodes to which waiting actors are bound.
  for (const Placement::Line& line : core.placement().lines()) awaited.insert(line.affinity);
  for (const auto& [id, node] : core.nodes()) {
    const NodeSlots* slots = core.placement().node(id);
    if (node.phase == NodePhase::dead || slots == nullptr) continue;
    SeenNode seen{node.info.name, slots};
    // A node that has not yet reconnected after a restart of the head will still accept pending work.
    seen.is_open = core.accepts_work(node);
    if (node.health.has_faults()) seen.fault = node.health.faults().front().describe(node.info.name);
    bool is_free = slots->free() == slots->total();
    seen.works = !is_free || awaited.count(node.info.name) != 0 || has_active_actors(core, node, running);
    seen.is_empty = is_free && core.placement().live(id) == 0;
    if (auto at = held.find(node.info.name); at != held.end()) seen.held = at->second;
    if (node.info.expires != 0) seen.time_left = node.info.expires - now - kPlacementMargin;
    snapshot.nodes.push_back(std::move(seen));
  }
  QueueCapacity capacity(core);
  add_gangs(core, capacity, snapshot.wishes);
  add_actors(core, wakes, capacity, snapshot.wishes);
  std::stable_sort(snapshot.wishes.begin(), snapshot.wishes.end(),
                   [](const Wish& a, const Wish& b) { return size_of(a) > size_of(b); });
  return snapshot;
}

}  // namespace troupe::gcs
