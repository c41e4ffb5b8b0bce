// A node is a record under its name. Each agent that joins gets a new record, which inherits the drain and
// the faults of the previous one and replaces it in listings.
#include <algorithm>

#include "gcs/control_store/control_store.h"

namespace troupe::gcs {
namespace {

constexpr std::size_t kMaxNodesInRepair = 10'000;

}  // namespace

NodeId ControlStore::latest_node(const std::string& name) const {
  auto found = latest_nodes_.find(name);
  return found == latest_nodes_.end() ? NodeId{} : found->second;
}

NodeId ControlStore::node_named(const std::string& name) const {
  NodeId id = latest_node(name);
  return id && nodes_.at(id).phase != NodePhase::dead ? id : NodeId{};
}

bool ControlStore::is_autoscaled(const NodeRecord& node) const {
  return std::ranges::any_of(instances_, [&](const auto& entry) {
    return entry.second.name == node.info.name && entry.second.phase != InstancePhase::gone;
  });
}

void ControlStore::add_node_record(NodeId id, NodeRecord node) {
  if (const NodeRecord* previous = this->node(latest_node(node.info.name))) {
    node.health = NodeHealth(previous->health.faults());
    node.drain = previous->drain;
    node.draining = node.drain.has_value();
  }
  latest_nodes_[node.info.name] = id;
  nodes_.emplace(id, std::move(node));
  has_new_dead_nodes_ = true;
}

void ControlStore::update_openness(NodeId id) {
  const NodeRecord& node = nodes_.at(id);
  if (node.phase == NodePhase::alive) placement_.set_open(id, accepts_work(node));
  reconsider_gangs();
}

void ControlStore::erase_dead_node(NodeId id, Actions& out) {
  std::erase(dead_nodes_, id);
  if (const std::string& name = nodes_.at(id).info.name; latest_node(name) == id) latest_nodes_.erase(name);
  nodes_.erase(id);
  persist(Table::nodes, id.value, out);
}

void ControlStore::forget_node(const std::string& name, Actions& out) {
  for (NodeId id : std::deque(dead_nodes_))
    if (nodes_.at(id).info.name == name) erase_dead_node(id, out);
}

// Records that have a successor go first. Those of nodes in repair are kept for their return.
void ControlStore::trim_nodes(Actions& out) {
  if (!std::exchange(has_new_dead_nodes_, false)) return;
  auto is_replaced = [&](NodeId id) { return latest_node(nodes_.at(id).info.name) != id; };
  auto is_plain = [&](NodeId id) { return !nodes_.at(id).awaits_repair(); };
  while (dead_nodes_.size() > options_.dead_nodes) {
    auto oldest = std::ranges::find_if(dead_nodes_, is_replaced);
    if (oldest == dead_nodes_.end()) oldest = std::ranges::find_if(dead_nodes_, is_plain);
    if (oldest == dead_nodes_.end() && dead_nodes_.size() <= kMaxNodesInRepair) return;
    erase_dead_node(oldest != dead_nodes_.end() ? *oldest : dead_nodes_.front(), out);
  }
}

}  // namespace troupe::gcs
