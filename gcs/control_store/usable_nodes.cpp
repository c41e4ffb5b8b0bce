// Collects everything that decides on which nodes work may run, for the scheduler and the autoscaler alike.
#include <algorithm>

#include "core/base/labels.h"
#include "gcs/control_store/control_store.h"

namespace troupe::gcs {
namespace {

bool lasts(const NodeRecord& node, Time now, Time duration) {
  return duration == 0 || node.info.expires == 0 || now + duration < node.info.expires;
}

}  // namespace

NodeFilter ControlStore::filter_of_queue(const std::string& queue) const {
  return queues_ ? gcs::filter_of_queue(*queues_, queue) : NodeFilter();
}

NodeFilter ControlStore::filter_of(const GangSpec& spec) const {
  NodeFilter filter = filter_of_queue(spec.demand.queue);
  filter.allowed_names = spec.allowed_nodes;
  filter.excluded_names = spec.excluded_nodes;
  std::ranges::sort(filter.allowed_names);
  std::ranges::sort(filter.excluded_names);
  if (spec.takes_whole_nodes) filter.max_cpu_units = spec.demand.bundles.front().units("cpu");
  return filter;
}

NodeFilter ControlStore::filter_of(const GangRecord& record) const {
  NodeFilter filter = filter_of(*record.spec);
  filter.excluded_ids = excluded_nodes(record);
  return filter;
}

// A member of a gang goes wherever its gang is. An actor without resources that is tied to a node, such as a
// probe of `troupe doctor`, serves that node and takes nothing from its queues.
NodeFilter ControlStore::filter_of(const ActorRecord& record) const {
  const Seat& seat = record.spec->seat;
  bool follows_gang = seat.gang && !seat.elsewhere;
  bool serves_node = record.spec->resources.empty() && !(record.spec->node.empty() && record.home.empty());
  NodeFilter filter =
      follows_gang || serves_node || !queues_ ? NodeFilter() : filter_of_queue(queue_of(*record.spec));
  filter.excluded_ids = excluded_nodes(record);
  return filter;
}

// An autoscaled node that has left never returns under its name.
std::vector<NodeId> ControlStore::nodes_of_queue(const std::string& queue, Time duration) const {
  NodeFilter filter = filter_of_queue(queue);
  std::vector<NodeId> ids;
  for (const auto& [id, node] : nodes_) {
    const std::string& name = node.info.name;
    if (node.was_autoscaled || latest_node(name) != id || !lasts(node, now_, duration)) continue;
    if (filter.admits_all() || filter.admits(with_label(node.info.resources, name_label(name))))
      ids.push_back(id);
  }
  return ids;
}

std::vector<std::pair<const NodeType*, std::uint32_t>> ControlStore::launchable(const NodeFilter& filter,
                                                                                Time duration) const {
  std::map<std::string, std::uint32_t> joined;
  for (const auto& [number, instance] : instances_) {
    const NodeRecord* there = node(node_named(instance.name));
    if (there != nullptr && lasts(*there, now_, duration)) ++joined[instance.type];
  }
  std::vector<std::pair<const NodeType*, std::uint32_t>> all;
  for (const NodeType& type : options_.types) {
    if (type.max > joined[type.name] && type.lasts(duration) && filter.admits(type.resources))
      all.emplace_back(&type, type.max - joined[type.name]);
  }
  return all;
}

// Running work stays where it is. Waiting work keeps its position in its queue.
void ControlStore::apply_new_bindings() {
  judged_ = nullptr;
  reconsider_gangs();
  std::map<std::uint64_t, ActorId> waiting;
  for (const Placement::Line& line : placement_.lines()) {
    for (const auto& [order, id] : line.actors)
      if (filter_of(actors_.at(id)) != line.filter) waiting.emplace(order, id);
  }
  for (const auto& [order, id] : waiting) {
    ActorRecord& record = actors_.at(id);
    record.infeasible = false;
    scheduler_.set_filter({id.value}, filter_of(record));
    enqueue(record);
  }
}

}  // namespace troupe::gcs
