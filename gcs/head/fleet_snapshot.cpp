#include "gcs/head/fleet_snapshot.h"

#include <algorithm>
#include <set>
#include <utility>

#include "gcs/control_store/program_text.h"

namespace troupe::gcs {
namespace {

constexpr std::size_t kMaxWishes = 10'000;  // In one snapshot.
constexpr Time kPlacementMargin = 1'000;    // The scheduler stops using a node this long before it must.

// The head sees no calls, so it assumes that a running program calls the sleeping actors of its executable.
bool has_active_actors(const ControlStore& core, const NodeRecord& node,
                       const std::set<std::string>& running) {
  return std::any_of(node.processes.begin(), node.processes.end(), [&](ProcessId id) {
    return core.process(id)->hosted.any([&](const ActorRecord& one) {
      return !core.can_sleep(one) || running.contains(core.job(one.job)->info.executable);
    });
  });
}

// Once an autoscaled node has refused a program, launching substitutes for it would never end.
NodeFilter filter_for_program(const ControlStore& core, NodeFilter filter) {
  auto is_autoscaled = [&](NodeId id) {
    return core.node(id) != nullptr && core.is_autoscaled(*core.node(id));
  };
  if (std::ranges::any_of(filter.excluded_ids, is_autoscaled)) filter.excluded_ids.clear();
  return filter;
}

// The members of an array form one wish, so that a large array cannot crowd out all other work.
void add_gangs(const ControlStore& core, FleetSnapshot& out) {
  JobId last_submission;
  std::vector<Wish>& wishes = out.wishes;
  for (const auto& [id, record] : core.gangs()) {
    if (record.phase != GangPhase::waiting || record.removed || wishes.size() >= kMaxWishes) continue;
    const BatchJob* job = core.batch().job(job_of_gang(id));
    if (job != nullptr && job->submission == last_submission && job->history.empty()) {
      ++wishes.back().count;
      continue;
    }
    const Demand& demand = record.spec->demand;
    LimitBudget::Claim claim =
        core.queues() ? out.limits.claim_of(core.demand_of(record)) : LimitBudget::Claim();
    if (out.limits.room(claim, 1) == 0) continue;
    last_submission = job != nullptr && job->history.empty() ? job->submission : JobId();
    wishes.push_back(
        {demand.bundles,
         demand.strategy,
         1,
         describe_requester(core, id),
         core.required_lifetime(id),
         demand.topology.required,
         {},
         job != nullptr ? core.filter_of(record) : filter_for_program(core, core.filter_of(record)),
         std::move(claim)});
    if (!wishes.back().level.empty()) wishes.back().levels = core.topology_levels();
  }
}

// Returns the first and the number of the line's actors that count toward the same limits.
std::vector<std::pair<const ActorRecord*, std::uint64_t>> groups_of(const ControlStore& core,
                                                                    const Placement::Line& line, bool wakes) {
  if (line.wanted.empty()) {  // Any one node can host all of them.
    for (const auto& [order, id] : line.actors)
      if (wakes || !core.can_sleep(*core.actor(id))) return {{core.actor(id), 1}};
    return {};
  }
  if (!core.queues()) return {{core.actor(line.actors.begin()->second), line.actors.size()}};
  std::vector<std::pair<const ActorRecord*, std::uint64_t>> groups;
  for (const auto& [order, id] : line.actors) {
    const ActorRecord* actor = core.actor(id);
    if (groups.empty() || groups.back().first->job != actor->job) groups.emplace_back(actor, 0);
    ++groups.back().second;
  }
  return groups;
}

void add_actors(const ControlStore& core, bool wakes, FleetSnapshot& out) {
  for (const Placement::Line& line : core.placement().lines()) {
    // Adding nodes does not help an actor that needs a specific node or a bundle of a gang.
    if (!line.affinity.empty() || (line.seat.gang && !line.seat.elsewhere)) continue;
    for (auto [first, count] : groups_of(core, line, wakes)) {
      if (out.wishes.size() >= kMaxWishes) return;
      std::string who = "actor " + to_string(first->spec->actor);
      if (first->spec->user.empty()) who += " (" + first->spec->class_name + ")";  // Everybody can read this.
      out.wishes.push_back({.bundles = {line.wanted},
                            .count = count,
                            .who = std::move(who),
                            .filter = filter_for_program(core, line.filter),
                            .claim = out.limits.claim_of(core.demand_of(*first))});
    }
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
    snapshot.names.insert(node.info.name);
    const NodeSlots* slots = core.placement().node(id);
    if (node.phase == NodePhase::dead || slots == nullptr) continue;
    SeenNode seen{node.info.name, slots};
    seen.id = id;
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
  snapshot.limits = core.scheduler().limit_budget();
  add_gangs(core, snapshot);
  add_actors(core, wakes, snapshot);
  std::stable_sort(snapshot.wishes.begin(), snapshot.wishes.end(),
                   [](const Wish& a, const Wish& b) { return size_of(a) > size_of(b); });
  return snapshot;
}

}  // namespace troupe::gcs
