#include "gcs/queue/victims.h"

#include <map>
#include <set>

namespace troupe::gcs::queue {
namespace {

constexpr std::size_t kMaxSpareAttempts = 64;  // The limit of attempts to spare a victim.

struct Cost {
  std::int32_t priority = std::numeric_limits<std::int32_t>::min();  // The highest among the victims.
  double work = 0;                                                   // The total work that they lose.
  bool operator<(const Cost& other) const {
    return std::tie(priority, work) < std::tie(other.priority, other.work);
  }
};

double work_lost_with(const Gang& gang, Time now) {
  return static_cast<double>(std::max<Time>(0, now - gang.since)) * std::max(gang.shape->width, 1e-3);
}

Cost cost_of(const std::vector<Gang*>& gangs, Time now) {
  Cost cost;
  for (const Gang* gang : gangs) {
    cost.priority = std::max(cost.priority, gang->demand.priority);
    cost.work += work_lost_with(*gang, now);
  }
  return cost;
}

class Choice {
 public:
  Choice(const Capacity& free, const std::vector<Gang*>& candidates, Time now)
      : capacity_(free.hosts()), now_(now) {
    for (Gang* gang : candidates) {
      for (const BundlePlace& place : gang->places) {
        auto& here = on_[place.node];
        if (here.empty() || here.back() != gang) here.push_back(gang);
      }
    }
    for (auto& [node, here] : on_) {
      std::stable_sort(here.begin(), here.end(), [&](const Gang* a, const Gang* b) {
        return cost_of({const_cast<Gang*>(a)}, now) < cost_of({const_cast<Gang*>(b)}, now);
      });
    }
  }

  // Frees capacity for `count` bundles, each on the cheapest node. Returns false if not all of them fit.
  bool preempt_for(const Shape& shape, std::size_t count, bool on_new_nodes) {
    options_.assign(capacity_.hosts().size(), {});
    order_.clear();
    for (std::size_t host = 0; host < options_.size(); ++host) judge(host, shape, on_new_nodes);
    for (; count > 0; --count) {
      if (order_.empty()) return false;
      std::size_t chosen = order_.begin()->second;
      std::set<std::size_t> changed{chosen};
      for (Gang* gang : options_[chosen].leaving) {
        gone_.insert(gang->demand.id);
        capacity_.give_back(*gang->shape, gang->places);
        for (const BundlePlace& place : gang->places) changed.insert(capacity_.find(place.node));
      }
      NodeId node = capacity_.hosts()[chosen].id;
      used_.insert(node);
      if (!capacity_.take_if_free(shape, std::vector(shape.bundles.size(), node))) return false;
      for (std::size_t host : changed) {
        if (host < options_.size()) judge(host, shape, on_new_nodes);
      }
    }
    return true;
  }
  const std::set<GangId>& gone() const { return gone_; }

 private:
  struct Option {
    std::optional<Cost> cost;  // It is empty if the host cannot fit the bundle.
    std::vector<Gang*> leaving;
  };

  void judge(std::size_t at, const Shape& shape, bool on_new_nodes) {
    Option& option = options_[at];
    if (option.cost) order_.erase({*option.cost, at});
    option = {};
    const Host& host = capacity_.hosts()[at];
    if ((on_new_nodes && used_.count(host.id) > 0) || !shape.filter.admits(host)) return;
    auto gangs = needed_on(host, shape);
    if (!gangs) return;
    option = {cost_of(*gangs, now_), std::move(*gangs)};
    order_.insert({*option.cost, at});
  }

  std::optional<std::vector<Gang*>> needed_on(const Host& host, const Shape& shape) const {
    auto fits = [&](const std::vector<Gang*>& without) {
      Capacity trial({host});
      for (const Gang* gang : without) trial.give_back(*gang->shape, gang->places);
      return trial.take_if_free(shape, std::vector(shape.bundles.size(), host.id));
    };
    std::vector<Gang*> gangs;
    if (fits(gangs)) return gangs;
    auto here = on_.find(host.id);
    if (here == on_.end()) return std::nullopt;
    for (Gang* gang : here->second) {
      if (gone_.count(gang->demand.id) > 0) continue;
      gangs.push_back(gang);
      if (!fits(gangs)) continue;
      for (std::size_t i = gangs.size() - 1; i-- > 0;) {  // The last victim is always needed.
        auto fewer = gangs;
        fewer.erase(fewer.begin() + static_cast<std::ptrdiff_t>(i));
        if (fits(fewer)) gangs = std::move(fewer);
      }
      return gangs;
    }
    return std::nullopt;
  }

  Capacity capacity_;
  Time now_;
  std::map<NodeId, std::vector<Gang*>> on_;
  std::set<GangId> gone_;
  std::set<NodeId> used_;
  std::vector<Option> options_;  // One for each host.
  std::set<std::pair<Cost, std::size_t>> order_;
};

std::optional<std::vector<NodeId>> plan_without(const Capacity& free, const Shape& shape,
                                                const std::vector<Gang*>& gangs) {
  Capacity capacity(free.hosts());
  for (const Gang* gang : gangs) capacity.give_back(*gang->shape, gang->places);
  return capacity.plan(shape);
}

std::optional<Victims> choose_anywhere(const Capacity& free, const Shape& shape,
                                       const std::vector<Gang*>& candidates, Time now) {
  if (candidates.empty() || !plan_without(free, shape, candidates)) return std::nullopt;
  Choice choice(free, candidates, now);
  bool enough = true;
  if (shape.strategy == Strategy::strict_pack) {
    enough = choice.preempt_for(shape, 1, false);
  } else {
    for (std::size_t i = 0, next = 0; enough && i < shape.bundles.size(); i = next) {
      while (next < shape.bundles.size() && shape.bundles[next] == shape.bundles[i]) ++next;
      enough = choice.preempt_for({{shape.bundles[i]}, shape.strategy, shape.filter}, next - i,
                                  shape.strategy == Strategy::strict_spread);
    }
  }
  std::vector<Gang*> gangs;
  for (Gang* gang : candidates) {
    if (!enough || choice.gone().count(gang->demand.id) > 0) gangs.push_back(gang);
  }
  if (!plan_without(free, shape, gangs)) gangs = candidates;
  // Tries to spare the most expensive victims first.
  std::stable_sort(gangs.begin(), gangs.end(),
                   [&](Gang* a, Gang* b) { return cost_of({b}, now) < cost_of({a}, now); });
  for (std::size_t i = 0, tries = 0; i < gangs.size() && gangs.size() > 1 && tries < kMaxSpareAttempts;
       ++tries) {
    auto fewer = gangs;
    fewer.erase(fewer.begin() + static_cast<std::ptrdiff_t>(i));
    if (plan_without(free, shape, fewer))
      gangs = std::move(fewer);
    else
      ++i;
  }
  auto nodes = plan_without(free, shape, gangs);
  if (!nodes) return std::nullopt;
  return Victims{std::move(gangs), std::move(*nodes)};
}

}  // namespace

// A gang that needs one domain gains nothing from preemptions in several, so each domain is tried alone.
std::optional<Victims> choose_victims(const Capacity& free, const Shape& shape,
                                      const std::vector<Gang*>& candidates, Time now) {
  if (!shape.is_confined() || !shape.has_levels()) return choose_anywhere(free, shape, candidates, now);
  const std::string& level = shape.max_domains == 1 ? shape.topology.preferred : shape.topology.required;
  if (level.empty()) return choose_anywhere(free, shape, candidates, now);
  struct Domain {
    std::vector<Host> hosts;
    std::vector<Gang*> candidates;
  };
  std::map<std::string, Domain> domains;
  std::map<NodeId, Domain*> domain_of_node;
  for (const Host& host : free.hosts()) {
    Domain& domain = domains[domain_of(host.slots->total(), *shape.levels, level)];
    domain.hosts.push_back(host);
    domain_of_node[host.id] = &domain;
  }
  for (Gang* gang : candidates) {
    for (const BundlePlace& place : gang->places) {
      auto found = domain_of_node.find(place.node);
      if (found == domain_of_node.end()) continue;
      std::vector<Gang*>& there = found->second->candidates;
      if (there.empty() || there.back() != gang) there.push_back(gang);
    }
  }
  std::optional<Victims> cheapest;
  for (const auto& entry : domains) {
    auto victims = choose_anywhere(Capacity(entry.second.hosts), shape, entry.second.candidates, now);
    if (victims && (!cheapest || cost_of(victims->gangs, now) < cost_of(cheapest->gangs, now)))
      cheapest = std::move(victims);
  }
  return cheapest;
}

}  // namespace troupe::gcs::queue
