#include "gcs/placement/topology_plan.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace troupe::gcs {
namespace {

// A domain or a host, to which bundles can be assigned.
struct Vertex {
  std::size_t parent = 0, depth = 0;  // The root has depth 0, and hosts are one below the narrowest level.
  bool is_labeled = true;
  const Host* host = nullptr;
  std::int64_t capacity = 0;  // The number of bundles that fit.
  std::int64_t free = 0;      // GPUs, or CPUs if the gang has no GPUs. A lower value is a tighter fit.
  std::vector<std::size_t> children = {};
};

struct Assignment {
  std::size_t vertex = 0;
  std::int64_t bundles = 0;
};

class DomainTree {
 public:
  DomainTree(const TopologyLevels& levels, std::size_t hosts)
      : levels_(levels), last_path_(levels.size(), {{}, 0}) {
    vertices_.reserve(hosts + hosts / 2 + levels.size() + 1);
    vertices_.emplace_back();
  }

  void add(const Host& host, std::int64_t capacity, std::int64_t free) {
    std::size_t at = 0;
    for (std::size_t level = 0; level < levels_.size(); ++level)
      at = domain_below(at, level, label_value(host.slots->total(), levels_[level]));
    at = add_vertex({at, levels_.size() + 1, true, &host});
    for (;; at = vertices_[at].parent) {
      vertices_[at].capacity += capacity;
      vertices_[at].free += free;
      if (at == 0) break;
    }
  }

  const std::vector<Vertex>& vertices() const { return vertices_; }
  const Vertex& operator[](std::size_t index) const { return vertices_[index]; }

  // Of two equally tight vertices, the one in the fuller domain is better, so that whole domains stay free.
  bool is_tighter(std::size_t first, std::size_t second) const {
    std::size_t a = first;
    std::size_t b = second;
    while (a != b) {
      if (vertices_[a].free != vertices_[b].free) return vertices_[a].free < vertices_[b].free;
      a = vertices_[a].parent;
      b = vertices_[b].parent;
    }
    auto live = [&](std::size_t at) { return vertices_[at].host != nullptr ? vertices_[at].host->live : 0; };
    return std::pair(live(first), first) < std::pair(live(second), second);
  }

  void collect_hosts(std::size_t at, std::vector<Host>& out) const {
    if (vertices_[at].host != nullptr) out.push_back(*vertices_[at].host);
    for (std::size_t child : vertices_[at].children) collect_hosts(child, out);
  }

 private:
  std::size_t add_vertex(Vertex vertex) {
    vertices_[vertex.parent].children.push_back(vertices_.size());
    vertices_.push_back(std::move(vertex));
    return vertices_.size() - 1;
  }

  // Consecutive hosts are usually in the same domain.
  std::size_t domain_below(std::size_t parent, std::size_t level, std::string_view value) {
    auto& [last_value, last] = last_path_[level];
    if (last != 0 && vertices_[last].parent == parent && last_value == value) return last;
    auto [entry, is_new] = domains_.try_emplace({parent, value}, 0);
    if (is_new) entry->second = add_vertex({parent, level + 1, !value.empty()});
    last_value = value;
    last = entry->second;
    return last;
  }

  const TopologyLevels& levels_;
  std::vector<Vertex> vertices_;
  std::map<std::pair<std::size_t, std::string_view>, std::size_t> domains_;
  std::vector<std::pair<std::string_view, std::size_t>> last_path_;
};

// Takes the largest of the sorted vertices until the rest fits into one, and then the tightest such vertex.
std::vector<Assignment> best_fit(const DomainTree& tree, const std::vector<std::size_t>& sorted,
                                 std::int64_t bundles) {
  std::vector<Assignment> chosen;
  auto next = sorted.begin();
  for (; tree[*next].capacity < bundles; ++next) {
    chosen.push_back({*next, tree[*next].capacity});
    bundles -= tree[*next].capacity;
  }
  std::size_t last = *next;
  for (; next != sorted.end() && tree[*next].capacity >= bundles; ++next) {
    if (tree[*next].capacity < tree[last].capacity) last = *next;
  }
  chosen.push_back({last, bundles});
  return chosen;
}

// Uses as few vertices as best_fit(), but makes the smallest share as large as possible.
std::vector<Assignment> balance(const DomainTree& tree, std::vector<std::size_t> sorted,
                                std::int64_t bundles) {
  std::size_t count = best_fit(tree, sorted, bundles).size();
  std::int64_t min_share =
      std::min(bundles / static_cast<std::int64_t>(count), tree[sorted[count - 1]].capacity);
  std::erase_if(sorted, [&](std::size_t at) { return tree[at].capacity < min_share; });
  std::vector<Assignment> chosen = best_fit(tree, sorted, bundles);
  for (std::size_t left = chosen.size(); left > 0; --left) {
    Assignment& smallest = chosen[left - 1];
    smallest.bundles = std::min(bundles / static_cast<std::int64_t>(left), tree[smallest.vertex].capacity);
    bundles -= smallest.bundles;
  }
  return chosen;
}

struct Distribution {
  std::vector<std::size_t> used;  // The number of vertices at each depth.
  std::vector<Assignment> hosts;
};

void distribute(const DomainTree& tree, Assignment share, bool is_balanced, Distribution& out) {
  const Vertex& vertex = tree[share.vertex];
  ++out.used[vertex.depth];
  if (vertex.host != nullptr) return out.hosts.push_back(share);
  std::vector<std::size_t> sorted = vertex.children;
  std::sort(sorted.begin(), sorted.end(), [&](std::size_t a, std::size_t b) {
    return tree[a].capacity != tree[b].capacity ? tree[a].capacity > tree[b].capacity : tree.is_tighter(a, b);
  });
  for (Assignment part :
       is_balanced ? balance(tree, sorted, share.bundles) : best_fit(tree, sorted, share.bundles))
    distribute(tree, part, is_balanced, out);
}

// Returns the labeled vertices at this depth that have the capacity.
std::vector<std::size_t> candidates_at(const DomainTree& tree, std::size_t depth, std::int64_t capacity) {
  std::vector<std::size_t> found;
  for (std::size_t at = 0; at < tree.vertices().size(); ++at) {
    if (tree[at].depth == depth && tree[at].is_labeled && tree[at].capacity >= capacity) found.push_back(at);
  }
  return found;
}

std::int64_t smallest_share(const Distribution& distribution) {
  auto by_size = [](const Assignment& a, const Assignment& b) { return a.bundles < b.bundles; };
  return std::min_element(distribution.hosts.begin(), distribution.hosts.end(), by_size)->bundles;
}

struct DomainSearch {
  const DomainTree& tree;
  std::size_t narrowest, widest;  // The depths at which one vertex must hold the whole gang.

  std::optional<std::vector<NodeId>> for_equal_bundles(std::int64_t bundles, bool is_balanced) const {
    auto tighter = [&](std::size_t a, std::size_t b) { return tree.is_tighter(a, b); };
    for (std::size_t depth = narrowest + 1; depth-- > widest;) {
      std::vector<std::size_t> candidates = candidates_at(tree, depth, bundles);
      if (candidates.empty()) continue;
      if (const Host* host = tree[*std::min_element(candidates.begin(), candidates.end(), tighter)].host)
        return std::vector(static_cast<std::size_t>(bundles), host->id);
      std::sort(candidates.begin(), candidates.end(), tighter);
      Distribution best;
      for (std::size_t at : candidates) {
        Distribution one{std::vector<std::size_t>(narrowest + 1), {}};
        distribute(tree, {at, bundles}, is_balanced, one);
        bool is_more_even =
            is_balanced && one.used == best.used && smallest_share(one) > smallest_share(best);
        if (best.hosts.empty() || one.used < best.used || is_more_even) best = std::move(one);
      }
      std::vector<NodeId> nodes;
      for (Assignment share : best.hosts)
        nodes.insert(nodes.end(), static_cast<std::size_t>(share.bundles), tree[share.vertex].host->id);
      return nodes;
    }
    return std::nullopt;
  }

  // `needed` is in the unit of Vertex::free.
  std::optional<std::vector<NodeId>> for_any_bundles(const std::vector<Resources>& bundles, Strategy strategy,
                                                     std::int64_t needed) const {
    for (std::size_t depth = narrowest + 1; depth-- > widest;) {
      std::vector<std::size_t> candidates = candidates_at(tree, depth, 1);
      std::erase_if(candidates, [&](std::size_t at) { return tree[at].free < needed; });
      std::sort(candidates.begin(), candidates.end(),
                [&](std::size_t a, std::size_t b) { return tree.is_tighter(a, b); });
      for (std::size_t at : candidates) {
        std::vector<Host> hosts;
        tree.collect_hosts(at, hosts);
        if (auto nodes = plan_gang(hosts, bundles, strategy)) return nodes;
      }
    }
    return std::nullopt;
  }
};

}  // namespace

std::optional<std::vector<NodeId>> plan_in_topology(const std::vector<Host>& hosts,
                                                    const std::vector<Resources>& bundles, Strategy strategy,
                                                    const TopologyLevels& levels,
                                                    const TopologyRequest& request) {
  std::size_t widest = depth_of_level(levels, request.required).value_or(0);
  if (widest == 0 && !request.required.empty()) return std::nullopt;
  bool spreads = strategy == Strategy::spread;
  if (levels.empty() || (spreads && request.empty())) return plan_gang(hosts, bundles, strategy);

  auto has_gpus = [](const Resources& bundle) { return units_of(bundle, kGpuName) > 0; };
  const std::string measure = std::any_of(bundles.begin(), bundles.end(), has_gpus) ? kGpuName : "cpu";
  std::int64_t count = std::ssize(bundles);
  bool are_equal = !spreads && std::count(bundles.begin(), bundles.end(), bundles.front()) == count;
  DomainTree tree(levels, hosts.size());
  for (const Host& host : hosts) {
    std::int64_t capacity = are_equal ? count_fitting(*host.slots, bundles.front(),
                                                      strategy == Strategy::strict_spread ? 1 : count)
                                      : 1;
    if (capacity == 0 || (widest > 0 && label_value(host.slots->total(), request.required).empty())) continue;
    tree.add(host, capacity, units_of(host.slots->free(), measure));
  }
  DomainSearch search{tree, levels.size() + 1,
                      strategy == Strategy::strict_pack ? levels.size() + 1 : widest};
  if (are_equal) return search.for_equal_bundles(count, !request.preferred.empty());
  if (spreads) search.narrowest = depth_of_level(levels, request.preferred).value_or(widest);
  std::int64_t needed = 0;
  for (const Resources& bundle : bundles) {
    if (__builtin_add_overflow(needed, units_of(bundle, measure), &needed)) return std::nullopt;
  }
  return search.for_any_bundles(bundles, strategy, needed);
}

std::size_t count_domains(const std::vector<Host>& hosts, const std::vector<NodeId>& nodes,
                          const TopologyLevels& levels, const std::string& level) {
  std::set<std::string> domains;
  std::size_t unlabeled = 0;
  for (NodeId id : std::set(nodes.begin(), nodes.end())) {
    auto host = std::lower_bound(hosts.begin(), hosts.end(), id,
                                 [](const Host& one, NodeId wanted) { return one.id < wanted; });
    if (std::string domain = domain_of(host->slots->total(), levels, level); domain.empty())
      ++unlabeled;
    else
      domains.insert(std::move(domain));
  }
  return domains.size() + unlabeled;
}

}  // namespace troupe::gcs
