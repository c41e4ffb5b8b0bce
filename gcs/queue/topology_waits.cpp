// Lets a gang with a preferred topology level wait a limited time for the domains that it needs at least.
#include <algorithm>
#include <deque>

#include "gcs/queue/scheduler_state.h"

namespace troupe::gcs {

void Scheduler::State::prepare_topology(const std::vector<Host>& hosts) {
  if (std::exchange(levels_seen, cluster) != cluster) {
    bool is_labeled = std::any_of(hosts.begin(), hosts.end(), [&](const Host& host) {
      return has_location(host.slots->total(), levels);
    });
    levels_in_use = is_labeled ? levels : TopologyLevels();
  }
  while (!topology_deadlines.empty() && topology_deadlines.begin()->first <= now) {
    Gang& gang = *find(topology_deadlines.begin()->second);
    leave(gang);
    TopologyRequest relaxed = gang.shape->topology;
    relaxed.wait_ms = 0;
    gang.topology_deadline = 0;
    gang.shape = share_shape(gang.demand, gang.shape->bundles, relaxed, gang.shape->filter);
    enter(gang);
  }
  if (levels.empty()) return;

  std::deque<NodeSlots> idle_slots;
  std::vector<Host> idle;
  for (auto& entry : shapes) {
    queue::Shape& shape = *entry.second;
    if (shape.topology.wait_ms == 0 || std::exchange(shape.measured, cluster) == cluster) continue;
    for (std::size_t i = idle.size(); i < hosts.size(); ++i)
      idle.push_back({hosts[i].id, &idle_slots.emplace_back(hosts[i].slots->total()), 0});
    shape.max_domains = 0;
    auto nodes = levels_in_use.empty() ? std::nullopt : shape.plan_on(idle);
    if (nodes) shape.max_domains = count_domains(idle, *nodes, levels, shape.topology.preferred);
  }
}

void Scheduler::State::begin_topology_wait(Gang& gang) {
  if (gang.shape->topology.wait_ms == 0 || gang.topology_deadline != 0) return;
  gang.topology_deadline = now + gang.shape->topology.wait_ms;
  topology_deadlines.emplace(gang.topology_deadline, gang.demand.id);
}

}  // namespace troupe::gcs
