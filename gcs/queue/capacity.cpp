#include "gcs/queue/capacity.h"

#include <algorithm>
#include <utility>

namespace troupe::gcs::queue {

Capacity::Capacity(std::vector<Host> hosts) : hosts_(std::move(hosts)), own_(hosts_.size()) {}
Capacity::Capacity(const Capacity& below)
    : hosts_(below.hosts_), own_(hosts_.size()), keys_(below.keys_), tightest_(below.tightest_) {}

std::size_t Capacity::find(NodeId node) const {
  auto at = std::lower_bound(hosts_.begin(), hosts_.end(), node,
                             [](const Host& host, NodeId id) { return host.id < id; });
  return at != hosts_.end() && at->id == node ? static_cast<std::size_t>(at - hosts_.begin()) : hosts_.size();
}

const NodeSlots* Capacity::slots(NodeId node) const {
  std::size_t host = find(node);
  return host == hosts_.size() ? nullptr : hosts_[host].slots;
}

NodeSlots& Capacity::own(std::size_t host) {
  if (own_[host] == nullptr) {
    own_[host] = &copies_.emplace_back(*hosts_[host].slots);
    hosts_[host].slots = own_[host];
  }
  return *own_[host];
}

Capacity::Tight Capacity::tight(std::size_t host) const {
  return {units_of(hosts_[host].slots->free(), kGpuName), hosts_[host].live,
          static_cast<std::uint32_t>(host)};
}

void Capacity::changed(std::size_t host) {
  if (keys_.empty()) return;
  Tight before = std::exchange(keys_[host], tight(host)), after = keys_[host];
  auto from = std::lower_bound(tightest_.begin(), tightest_.end(), before);
  auto to = std::lower_bound(tightest_.begin(), tightest_.end(), after);
  if (to > from)
    std::move(from + 1, to--, from);
  else
    std::move_backward(to, from, from + 1);
  *to = after;
}

std::optional<std::vector<NodeId>> Capacity::plan_often(const Shape& shape) {
  if (shape.bundles.size() != 1 || !shape.topology.required.empty() || shape.strategy == Strategy::spread)
    return plan(shape);
  if (keys_.empty()) {
    for (std::size_t i = 0; i < hosts_.size(); ++i) keys_.push_back(tight(i));
    tightest_ = keys_;
    std::sort(tightest_.begin(), tightest_.end());
  }
  const Resources& wanted = shape.bundles[0];
  auto at = std::lower_bound(tightest_.begin(), tightest_.end(), Tight{wanted.units("gpu"), 0, 0});
  for (; at != tightest_.end(); ++at) {
    const Host& host = hosts_[at->host];
    if (!host.slots->fits(wanted) || !shape.filter.admits(host)) continue;
    // All idle nodes look alike in the index, but not in the topology.
    // A plan looks at all nodes, so the rest of a large array takes them in the order of their IDs.
    constexpr int kMaxTopologyPlans = 32;
    if (shape.has_levels() && host.slots->free() == host.slots->total() &&
        ++topology_plans_ <= kMaxTopologyPlans)
      return plan(shape);
    return std::vector{host.id};
  }
  return std::nullopt;
}

std::vector<BundlePlace> Capacity::take(const Shape& shape, const std::vector<NodeId>& nodes) {
  std::vector<BundlePlace> places;
  places.reserve(nodes.size());
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    std::size_t host = find(nodes[i]);
    places.push_back({nodes[i], own(host).take(shape.bundles[i])});
    ++hosts_[host].live;
    changed(host);
  }
  return places;
}

bool Capacity::take_if_free(const Shape& shape, const std::vector<NodeId>& nodes) {
  std::vector<BundlePlace> places;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    std::size_t host = find(nodes[i]);
    if (host == hosts_.size() || !hosts_[host].slots->fits(shape.bundles[i])) {
      give_back(shape, places);
      return false;
    }
    places.push_back({nodes[i], own(host).take(shape.bundles[i])});
    ++hosts_[host].live;
    changed(host);
  }
  return true;
}

void Capacity::give_back(const Shape& shape, const std::vector<BundlePlace>& places, bool has_lent_cpus) {
  for (std::size_t i = 0; i < places.size(); ++i) {
    std::size_t host = find(places[i].node);
    if (host == hosts_.size()) continue;
    own(host).give_back(shape.bundles[i], places[i].gpus);
    if (has_lent_cpus) own(host).take_cpu_back(shape.bundles[i].units("cpu"));
    if (hosts_[host].live > 0) --hosts_[host].live;
    changed(host);
  }
}

void Capacity::hold(NodeId node, const Resources& wanted) {
  std::size_t host = find(node);
  if (host == hosts_.size()) return;
  hold_free(own(host), wanted);
  changed(host);
}

void Capacity::show(NodeId node, const NodeSlots& slots) {
  std::size_t host = find(node);
  if (host == hosts_.size()) return;
  hosts_[host].slots = &slots;
  own_[host] = nullptr;
  changed(host);
}

void hold_free(NodeSlots& slots, const Resources& wanted) {
  Resources held, gpus;
  for (const auto& [name, units] : wanted.all()) {
    if (name != "gpu")
      held.set_units(name, std::max<std::int64_t>(0, std::min(units, slots.free().units(name))));
  }
  slots.take(held);
  std::int64_t count = (wanted.units("gpu") + Resources::kOne - 1) / Resources::kOne;
  for (count = std::min(count, slots.free().units("gpu") / Resources::kOne); count > 0; --count) {
    gpus.set_units("gpu", count * Resources::kOne);
    if (!slots.fits(gpus)) continue;
    slots.take(gpus);
    return;
  }
}

std::vector<Held> sum_by_node(const Shape& shape, const std::vector<NodeId>& nodes) {
  std::vector<std::size_t> order(nodes.size());
  for (std::size_t i = 0; i < order.size(); ++i) order[i] = i;
  std::sort(order.begin(), order.end(),
            [&](std::size_t a, std::size_t b) { return std::pair(nodes[a], a) < std::pair(nodes[b], b); });
  std::vector<Held> sums;
  for (std::size_t i : order) {
    if (sums.empty() || sums.back().node != nodes[i]) sums.push_back({nodes[i], {}});
    sums.back().wanted.add(shape.bundles[i]);
  }
  return sums;
}

}  // namespace troupe::gcs::queue
