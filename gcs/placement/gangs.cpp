// Reserves and releases all bundles of a gang at once.
#include <algorithm>

#include "gcs/placement/placement.h"

namespace troupe::gcs {

void Placement::add_gang(GangId id, std::vector<Resources> bundles) {
  bundles_.add(id, std::move(bundles));
  rejudge_ = true;
}

const std::vector<Part>& Placement::place_gang(GangId id, const std::vector<NodeId>& nodes) {
  const std::vector<Resources>& wanted = *bundles_.wanted(id);
  // The bundles on one node share the best-connected set of GPUs. Fractions could take GPUs out of that set.
  bool has_fractions = std::any_of(wanted.begin(), wanted.end(), [](const Resources& bundle) {
    return bundle.units(kGpuName) % Resources::kOne != 0;
  });
  auto whole_gpus = [&](std::size_t bundle) { return wanted[bundle].units(kGpuName) / Resources::kOne; };
  std::map<NodeId, std::size_t> gpu_counts;
  for (std::size_t i = 0; i < nodes.size() && !has_fractions; ++i) {
    if (whole_gpus(i) > 0 && nodes_.at(nodes[i]).links.are_known())
      gpu_counts[nodes[i]] += static_cast<std::size_t>(whole_gpus(i));
  }
  std::map<NodeId, GpuSlots> chosen;
  for (auto [node, count] : gpu_counts)
    chosen[node] = nodes_.at(node).links.choose(nodes_.at(node).slots.free_gpus(), count);

  std::vector<Part> parts;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    Node& node = nodes_.at(nodes[i]);
    spread_.erase(order_of(nodes[i], node));
    if (auto set = chosen.find(nodes[i]); set != chosen.end()) {
      GpuSlots& left = set->second;
      parts.push_back({nodes[i], GpuSlots(left.begin(), left.begin() + whole_gpus(i))});
      left.erase(left.begin(), left.begin() + whole_gpus(i));
      node.slots.claim(wanted[i], parts.back().gpus);
    } else {
      parts.push_back({nodes[i], node.take(wanted[i])});
    }
    ++node.live;
    if (node.open) spread_.insert(order_of(nodes[i], node));
  }
  bundles_.open(id, parts);
  unblock_all();
  return *bundles_.parts(id);
}

bool Placement::claim_gang(GangId id, const std::vector<Part>& parts) {
  const std::vector<Resources>& wanted = *bundles_.wanted(id);
  if (parts.size() != wanted.size()) return false;
  for (std::size_t i = 0; i < parts.size(); ++i) {
    if (nodes_.count(parts[i].node) == 0 || claim(parts[i].node, wanted[i], parts[i].gpus)) continue;
    while (i-- > 0) give_back(parts[i].node, wanted[i], parts[i].gpus);
    return false;
  }
  bundles_.open(id, parts);
  return true;
}

Grant Placement::grant(ActorId actor, NodeId id) {
  Node& node = nodes_.at(id);
  spread_.erase(order_of(id, node));
  Grant grant{actor, id, node.take(waiting_.at(actor).shape->wanted)};
  ++node.live;
  if (node.open) spread_.insert(order_of(id, node));
  cancel(actor);
  return grant;
}

bool Placement::move_part(GangId id, std::uint32_t bundle, NodeId node, bool reopens) {
  const std::vector<Part>& parts = *bundles_.parts(id);
  if (!claim(node, bundles_.wanted(id)->at(bundle), parts.at(bundle).gpus)) return false;
  auto missing = std::count_if(parts.begin(), parts.end(),
                               [&](const Part& part) { return !nodes_.contains(part.node); });
  bundles_.move(id, bundle, node, reopens && missing == 1);
  unblock_all();
  return true;
}

void Placement::close_gang(GangId id) { bundles_.close(id); }

void Placement::leave_gang(GangId id) {
  const std::vector<Resources>& wanted = *bundles_.wanted(id);
  std::vector<Part> parts = bundles_.leave(id);
  for (std::size_t i = 0; i < parts.size(); ++i) give_back(parts[i].node, wanted[i], parts[i].gpus);
}

void Placement::remove_gang(GangId id) {
  if (bundles_.wanted(id) == nullptr) return;
  leave_gang(id);
  bundles_.remove(id);
  rejudge_ = true;
}

std::vector<Host> Placement::hosts() const {
  std::vector<Host> all;
  all.reserve(spread_.size());
  for (const auto& [id, node] : nodes_) {
    if (node.open) all.push_back({id, &node.slots, node.live});
  }
  return all;
}

std::vector<std::pair<NodeId, NodeSlots>> Placement::empty_hosts() const {
  std::vector<std::pair<NodeId, NodeSlots>> all;
  all.reserve(nodes_.size());
  for (const auto& [id, node] : nodes_) all.emplace_back(id, NodeSlots(node.slots.total()));
  return all;
}

void Placement::hold(std::map<NodeId, Resources> held) {
  if (held == held_) return;
  held_ = std::move(held);
  unblock_all();
}

void Placement::give_back(GangId gang, std::uint32_t bundle, const Resources& wanted, const GpuSlots& gpus) {
  bundles_.give_back(gang, bundle, wanted, gpus);
  if (!wanted.empty()) unblock_all();
}

bool Placement::claim(GangId gang, std::uint32_t bundle, const Resources& wanted, const GpuSlots& gpus) {
  return bundles_.claim(gang, bundle, wanted, gpus);
}

void Placement::lend_cpu(GangId gang, std::uint32_t bundle, std::int64_t units) {
  bundles_.lend_cpu(gang, bundle, units);
  unblock_all();
}

void Placement::take_cpu_back(GangId gang, std::uint32_t bundle, std::int64_t units) {
  bundles_.take_cpu_back(gang, bundle, units);
}

}  // namespace troupe::gcs
