#include "gcs/placement/gang_plan.h"

#include <algorithm>
#include <deque>
#include <tuple>
#include <utility>

namespace troupe::gcs {
namespace {

// Equal bundles are placed together, so the cost depends on the number of distinct shapes.
struct BundleShape {
  Resources wanted;
  std::vector<std::size_t> bundles;  // The unplaced bundles, in reverse order.
};

struct NodeCapacity {
  std::int64_t copies = 0;  // The number of bundles of a shape that fit.
  std::int64_t gpu = 0;     // The free GPUs.
  std::uint32_t live = 0;
  std::size_t host = 0;
  bool operator<(const NodeCapacity& other) const {  // The tightest fit is first.
    return std::tie(copies, gpu, live, host) < std::tie(other.copies, other.gpu, other.live, other.host);
  }
};

// Sorts by the rarest resource, so that the easiest shapes are placed last.
std::vector<BundleShape> shapes_of(const std::vector<Resources>& bundles) {
  std::vector<std::size_t> order(bundles.size());
  for (std::size_t i = 0; i < order.size(); ++i) order[i] = i;
  auto need = [&](std::size_t i) { return std::pair(bundles[i].units("gpu"), bundles[i].units("cpu")); };
  std::stable_sort(order.begin(), order.end(), [&](std::size_t a, std::size_t b) {
    auto first = need(a), second = need(b);
    return first != second ? first > second : bundles[a].all() > bundles[b].all();
  });
  std::vector<BundleShape> shapes;
  for (std::size_t i : order) {
    if (shapes.empty() || !(shapes.back().wanted == bundles[i])) shapes.push_back({bundles[i], {}});
    shapes.back().bundles.push_back(i);
  }
  for (BundleShape& shape : shapes) std::reverse(shape.bundles.begin(), shape.bundles.end());
  return shapes;
}

class Planner {
 public:
  Planner(const std::vector<Host>& hosts, const std::vector<Resources>& bundles)
      : hosts_(hosts), shapes_(shapes_of(bundles)), nodes_(bundles.size()), mine_(hosts.size()) {
    for (const Host& host : hosts) slots_.push_back(host.slots);
  }

  bool on_one_node();
  bool on_few_nodes();
  bool on_many_nodes();
  bool on_a_node_each();
  std::vector<NodeId> take_nodes() { return std::move(nodes_); }

 private:
  std::vector<NodeCapacity> capacities_for(const BundleShape& shape) const;
  void put(BundleShape& shape, std::size_t host, std::int64_t count);
  bool holds_all(std::size_t host) const;

  const std::vector<Host>& hosts_;
  std::vector<BundleShape> shapes_;
  std::vector<NodeId> nodes_;
  std::vector<std::int64_t> mine_;       // The number of this gang's bundles on each host.
  std::vector<const NodeSlots*> slots_;  // The caller's slots, or a copy with the planned bundles.
  std::deque<NodeSlots> changed_;
};

std::vector<NodeCapacity> Planner::capacities_for(const BundleShape& shape) const {
  std::vector<NodeCapacity> found;
  auto max = static_cast<std::int64_t>(shape.bundles.size());
  for (std::size_t i = 0; i < hosts_.size(); ++i) {
    std::int64_t count = count_fitting(*slots_[i], shape.wanted, max);
    if (count > 0) found.push_back({count, units_of(slots_[i]->free(), kGpuName), hosts_[i].live, i});
  }
  return found;
}

void Planner::put(BundleShape& shape, std::size_t host, std::int64_t count) {
  if (slots_[host] == hosts_[host].slots) slots_[host] = &changed_.emplace_back(*hosts_[host].slots);
  auto& slots = const_cast<NodeSlots&>(*slots_[host]);  // It is the planner's own copy.
  for (; count > 0; --count) {
    slots.take(shape.wanted);
    nodes_[shape.bundles.back()] = hosts_[host].id;
    shape.bundles.pop_back();
    ++mine_[host];
  }
}

bool Planner::holds_all(std::size_t host) const {
  NodeSlots trial = *slots_[host];
  for (const BundleShape& shape : shapes_) {
    for (std::size_t i = 0; i < shape.bundles.size(); ++i) {
      if (!trial.fits(shape.wanted)) return false;
      trial.take(shape.wanted);
    }
  }
  return true;
}

bool Planner::on_one_node() {
  Resources all;
  for (const BundleShape& shape : shapes_) {
    auto count = static_cast<std::int64_t>(shape.bundles.size());
    for (const auto& [name, units] : shape.wanted.all()) {
      std::int64_t more = 0, sum = 0;  // A sum that overflows fits on no node.
      if (__builtin_mul_overflow(units, count, &more) || __builtin_add_overflow(all.units(name), more, &sum))
        return false;
      all.set_units(name, sum);
    }
  }
  std::vector<NodeCapacity> found;
  for (std::size_t i = 0; i < hosts_.size(); ++i) {
    const Resources& free = slots_[i]->free();
    if (free.covers(all)) found.push_back({1, units_of(free, kGpuName), hosts_[i].live, i});
  }
  std::sort(found.begin(), found.end());
  for (const NodeCapacity& capacity : found) {
    if (!holds_all(capacity.host)) continue;
    for (BundleShape& shape : shapes_)
      put(shape, capacity.host, static_cast<std::int64_t>(shape.bundles.size()));
    return true;
  }
  return false;
}

// Fills the nodes with the most capacity, and puts the remainder where it fits most tightly.
bool Planner::on_few_nodes() {
  if (shapes_.size() > 1 && on_one_node()) return true;
  for (BundleShape& shape : shapes_) {
    std::vector<NodeCapacity> found = capacities_for(shape);
    std::sort(found.begin(), found.end());
    auto is_mine = [&](const NodeCapacity& capacity) { return mine_[capacity.host] > 0; };
    std::stable_partition(found.begin(), found.end(),
                          [&](const NodeCapacity& capacity) { return !is_mine(capacity); });
    while (!shape.bundles.empty() && !found.empty()) {
      auto left = static_cast<std::int64_t>(shape.bundles.size());
      auto chosen = found.end() - 1;
      if (!is_mine(*chosen) && chosen->copies >= left) {
        chosen = std::lower_bound(
            found.begin(), found.end(), left,
            [](const NodeCapacity& capacity, std::int64_t wanted) { return capacity.copies < wanted; });
      }
      put(shape, chosen->host, std::min(left, chosen->copies));
      found.erase(chosen);
    }
    if (!shape.bundles.empty()) return false;
  }
  return true;
}

// Places one bundle on each node per round.
bool Planner::on_many_nodes() {
  for (BundleShape& shape : shapes_) {
    std::vector<NodeCapacity> found = capacities_for(shape);
    std::sort(found.begin(), found.end(), [&](const NodeCapacity& a, const NodeCapacity& b) {
      return std::tuple(mine_[a.host], a.live, -a.gpu, a.host) <
             std::tuple(mine_[b.host], b.live, -b.gpu, b.host);
    });
    for (std::int64_t level = 0; !shape.bundles.empty() && !found.empty(); ++level) {
      for (NodeCapacity& capacity : found) {
        if (mine_[capacity.host] > level || shape.bundles.empty()) continue;
        put(shape, capacity.host, 1);
        --capacity.copies;
      }
      std::erase_if(found, [](const NodeCapacity& capacity) { return capacity.copies == 0; });
    }
    if (!shape.bundles.empty()) return false;
  }
  return true;
}

// Bipartite matching: a bundle that finds no free node displaces others along an augmenting path.
bool Planner::on_a_node_each() {
  constexpr std::size_t kNone = ~std::size_t{0};
  std::vector<std::vector<NodeCapacity>> choices;
  for (const BundleShape& shape : shapes_) {
    choices.push_back(capacities_for(shape));
    std::sort(choices.back().begin(), choices.back().end());
  }
  std::vector<std::size_t> taken_by(hosts_.size(), kNone);  // The shape on each host.
  std::vector<std::size_t> next(shapes_.size(), 0);         // Earlier choices are permanently taken.
  for (std::size_t first = 0; first < shapes_.size(); ++first) {
    for (std::size_t i = 0; i < shapes_[first].bundles.size(); ++i) {
      // Breadth-first search over shapes: a displaced bundle may move to any node that fits its shape.
      std::vector<std::pair<std::size_t, std::size_t>> way(shapes_.size(),
                                                           {kNone, kNone});  // The previous shape and host.
      std::vector<bool> seen(shapes_.size());
      std::deque<std::size_t> open{first};
      seen[first] = true;
      std::size_t shape = kNone, host = kNone;
      while (!open.empty() && host == kNone) {
        shape = open.front();
        open.pop_front();
        auto& at = next[shape];
        while (at < choices[shape].size() && taken_by[choices[shape][at].host] != kNone) ++at;
        if (at < choices[shape].size()) {
          host = choices[shape][at].host;
          break;
        }
        for (const NodeCapacity& capacity : choices[shape]) {
          std::size_t other = taken_by[capacity.host];
          if (seen[other]) continue;
          seen[other] = true;
          way[other] = {shape, capacity.host};
          open.push_back(other);
        }
      }
      if (host == kNone) return false;
      while (shape != first) {
        taken_by[host] = shape;
        std::tie(shape, host) = way[shape];
      }
      taken_by[host] = first;
    }
  }
  for (std::size_t i = 0; i < hosts_.size(); ++i) {
    if (taken_by[i] != kNone) put(shapes_[taken_by[i]], i, 1);
  }
  return true;
}

}  // namespace

std::int64_t count_fitting(const NodeSlots& slots, const Resources& wanted, std::int64_t max) {
  for (const auto& [name, units] : wanted.all()) max = std::min(max, units_of(slots.free(), name) / units);
  std::int64_t gpu = units_of(wanted, kGpuName);
  if (max <= 0 || gpu == 0) return std::max<std::int64_t>(max, 0);
  if (gpu < Resources::kOne) {  // Fractions of different GPUs cannot be combined.
    if (!slots.fits(wanted)) return 0;
    NodeSlots trial = slots;
    std::int64_t count = 0;
    for (; count < max && trial.fits(wanted); ++count) trial.take(wanted);
    return count;
  }
  if (units_of(slots.free(), kGpuName) == units_of(slots.total(), kGpuName)) return max;
  Resources together;
  for (; max > 0; --max) {  // With shared GPUs, fewer may fit than the sum suggests.
    together.set_units(kGpuName, gpu * max);
    if (slots.fits(together)) break;
  }
  return max;
}

std::optional<std::vector<NodeId>> plan_gang(const std::vector<Host>& hosts,
                                             const std::vector<Resources>& bundles, Strategy strategy) {
  Planner planner(hosts, bundles);
  bool found = false;
  switch (strategy) {
    case Strategy::strict_pack:
      found = planner.on_one_node();
      break;
    case Strategy::strict_spread:
      found = planner.on_a_node_each();
      break;
    case Strategy::pack:
      found = planner.on_few_nodes();
      break;
    case Strategy::spread:
      found = planner.on_many_nodes();
      if (!found) return plan_gang(hosts, bundles, Strategy::pack);  // Several shapes may need this fallback.
      break;
  }
  if (!found) return std::nullopt;
  return planner.take_nodes();
}

}  // namespace troupe::gcs
