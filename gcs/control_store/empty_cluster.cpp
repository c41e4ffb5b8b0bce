#include "gcs/control_store/empty_cluster.h"

#include <algorithm>

#include "core/base/labels.h"
#include "gcs/control_store/control_store.h"
#include "gcs/placement/topology_plan.h"

namespace troupe::gcs {

EmptyCluster::EmptyCluster(const ControlStore& core) : core_(core), slots_(core.placement().empty_hosts()) {
  hosts_.reserve(slots_.size());
  for (const auto& [id, slots] : slots_) hosts_.push_back({id, &slots, 0});
  for (auto [type, count] : core.launchable()) types_.emplace_back(type->resources, count);
}

void EmptyCluster::expect(const NodeInfo& node) {
  Resources total = node.resources;
  total.set_units(name_label(node.name), Resources::kOne);
  types_.emplace_back(std::move(total), 1);
}

NodeSlots* EmptyCluster::slots_of(NodeId node) {
  auto found = std::ranges::lower_bound(slots_, node, {}, &std::pair<NodeId, NodeSlots>::first);
  return found != slots_.end() && found->first == node ? &found->second : nullptr;
}

Chance EmptyCluster::judge(const GangSpec& spec) const {
  const Demand& demand = spec.demand;
  NodeFilter filter = core_.filter_of(spec);
  std::vector<Host> all = filter.admitted(hosts_);
  if (fits(demand, all)) return Chance::now;
  if (types_.empty()) return Chance::never;
  std::uint64_t number = ~std::uint64_t{0};  // It is not the ID of any node.
  for (const auto& [slots, max] : types_) {
    if (!filter.admits(slots.total())) continue;
    for (std::size_t i = std::min<std::size_t>(max, demand.bundles.size()); i > 0; --i)
      all.push_back({{number--}, &slots, 0});
  }
  return fits(demand, all) ? Chance::later : Chance::never;
}

bool EmptyCluster::fits(const Demand& demand, const std::vector<Host>& hosts) const {
  if (demand.topology.required.empty()) return plan_gang(hosts, demand.bundles, demand.strategy).has_value();
  return plan_in_topology(hosts, demand.bundles, demand.strategy, core_.topology_levels(), demand.topology)
      .has_value();
}

}  // namespace troupe::gcs
