#include "gcs/control_store/fault_plans.h"

#include <algorithm>
#include <deque>

#include "gcs/placement/topology_plan.h"

namespace troupe::gcs {
namespace {

constexpr std::uint32_t kMaxConsideredLaunches = 1024;  // Of each node type.

// The hosts then point into the result, whose elements keep their addresses when it is moved.
std::deque<NodeSlots> make_hosts_idle(std::vector<Host>& hosts) {
  std::deque<NodeSlots> idle;
  for (Host& host : hosts) host.slots = &idle.emplace_back(host.slots->total());
  return idle;
}

bool could_hold_demand(const ControlStore& core, const std::vector<Host>& hosts, const Demand& demand) {
  return plan_in_topology(hosts, demand.bundles, demand.strategy, core.topology_levels(), demand.topology)
      .has_value();
}

// A fault on many nodes probably has a shared cause, such as a network file system or a broken check.
bool is_widespread(const ControlStore& core, const NodeFault& fault) {
  std::size_t alive = 0, affected = 0;
  for (const auto& [id, node] : core.nodes()) {
    if (node.phase == NodePhase::dead) continue;
    ++alive;
    affected += node.health.has_cause(fault.cause) ? 1 : 0;
  }
  return affected > std::max<std::size_t>(1, alive / 10);
}

bool can_restart_elsewhere(const ActorRecord& actor) {
  return actor.spec->max_restarts != 0 && actor.spec->node.empty() && actor.home.empty();
}

bool can_restart_elsewhere(const GangRecord& gang) {
  return job_of_gang(gang.spec->demand.id) ||
         !gang.actors.any([](const ActorRecord& member) { return !can_restart_elsewhere(member); });
}

}  // namespace

EvictionPlan plan_gpu_eviction(const ControlStore& core, NodeId node, std::int32_t gpu) {
  EvictionPlan plan;
  auto holds_it = [&](const Part& part) {
    return part.node == node && std::ranges::count(part.gpus, gpu) > 0;
  };
  for (const auto& [id, gang] : core.gangs())
    if (std::ranges::any_of(*core.placement().bundles().parts(id), holds_it)) plan.gangs.push_back(id);
  for (ProcessId process : core.node(node)->processes) {
    core.process(process)->hosted.each([&](const ActorRecord& actor) {
      if (holds_it({node, actor.gpus})) plan.actors.insert(actor.spec->actor);
    });
  }
  return plan;
}

// The node may still do correct work, so an eviction must not be worse than staying.
std::optional<EvictionPlan> plan_node_eviction(const ControlStore& core, NodeId node,
                                               const NodeFault& fault) {
  if (is_widespread(core, fault)) return std::nullopt;
  std::vector<Host> others = core.placement().hosts();
  std::deque<NodeSlots> idle = make_hosts_idle(others);
  for (const NodeType& type : core.node_types()) {
    for (std::uint32_t i = 0; i < std::min(type.max, kMaxConsideredLaunches); ++i)
      others.push_back({{~std::uint64_t{0} - others.size()}, &idle.emplace_back(type.resources), 0});
  }
  EvictionPlan plan;
  for (const auto& [id, gang] : core.gangs()) {
    bool is_there = std::ranges::count(*core.placement().bundles().parts(id), node, &Part::node) > 0;
    if (is_there && can_restart_elsewhere(gang) &&
        could_hold_demand(core, core.filter_of(*gang.spec).admitted(others), gang.spec->demand))
      plan.gangs.push_back(id);
  }
  for (ProcessId process : core.node(node)->processes) {
    bool stays = false;
    core.process(process)->hosted.each([&](const ActorRecord& actor) {
      NodeFilter filter = core.filter_of(actor);
      auto could_hold = [&](const Host& host) {
        return host.slots->fits(actor.spec->resources) && filter.admits(host);
      };
      if (actor.bundle == kAnyBundle && can_restart_elsewhere(actor) &&
          std::ranges::any_of(others, could_hold))
        plan.actors.insert(actor.spec->actor);
      else
        stays = true;
    });
    if (!stays) plan.emptied_workers.push_back(process);
  }
  return plan;
}

bool fits_when_idle(const ControlStore& core, const Demand& demand, const NodeFilter& filter) {
  std::vector<Host> others = filter.admitted(core.placement().hosts());
  auto fits_on = [&](std::vector<Host> hosts) {
    std::deque<NodeSlots> idle = make_hosts_idle(hosts);
    return could_hold_demand(core, hosts, demand);
  };
  // This may run for every job of a large array, and the first node usually settles the question.
  return (!others.empty() && fits_on({others.front()})) || fits_on(others);
}

}  // namespace troupe::gcs
