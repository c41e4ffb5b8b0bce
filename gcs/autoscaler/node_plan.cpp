#include "gcs/autoscaler/node_plan.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "gcs/placement/gang_plan.h"

namespace troupe::gcs {
namespace {

bool holds_all(const NodeSlots& slots, const std::vector<Resources>& bundles) {
  return plan_gang({{NodeId{1}, &slots, 0}}, bundles, Strategy::strict_pack).has_value();
}

}  // namespace

const Resources* find_impossible(const std::vector<NodeType>& types, const Wish& wish) {
  std::vector<NodeSlots> all;
  for (const NodeType& type : types) {
    bool has_level = wish.level.empty() || !label_value(type.resources, wish.level).empty();
    if (type.max > 0 && type.lasts(wish.duration) && has_level && wish.filter.admits(type.resources))
      all.emplace_back(type.resources);
  }
  auto some = [&](auto&& holds) { return std::any_of(all.begin(), all.end(), holds); };
  if (wish.strategy == Strategy::strict_pack) {
    bool together = some([&](const NodeSlots& slots) { return holds_all(slots, wish.bundles); });
    return together ? nullptr : &wish.bundles.front();
  }
  for (const Resources& bundle : wish.bundles) {
    if (!some([&](const NodeSlots& slots) { return slots.could_hold(bundle); })) return &bundle;
  }
  return nullptr;
}

void NodePlan::offer(const NodeType& type, std::uint32_t launches_left, bool is_late) {
  offers_.push_back({&type, {NodeSlots(type.resources), type.time_left(), {}, is_late}, launches_left});
}

std::size_t NodePlan::add(const NodeSlots& free, Time time_left, NodeId id, bool is_late) {
  nodes_.push_back({free, time_left, id, is_late});
  return nodes_.size() - 1;
}

std::uint64_t NodePlan::serve(const Wish& wish, std::uint64_t max) {
  std::uint64_t served = 0, count = std::min(wish.count, max);
  std::size_t from = 0;  // Nodes that did not fit one request do not fit the next.
  while (served < count) {
    ++turn_;
    bool is_placed =
        wish.level.empty() ? place_anywhere(wish, count - served, from) : place_in_one_domain(wish);
    if (!is_placed) break;
    ++served;
  }
  return served;
}

// First fit is exact for equal bundles. Others may take the only nodes that fit their companions.
bool NodePlan::place_anywhere(const Wish& wish, std::uint64_t alike, std::size_t& from) {
  if (wish.strategy == Strategy::strict_pack) return place_together(wish, from);
  if (std::ranges::count(wish.bundles, wish.bundles.front()) == std::ssize(wish.bundles))
    return place(wish, alike, from);
  return place_like_scheduler(wish, false) || place(wish, alike, from) || place_like_scheduler(wish, true);
}

bool NodePlan::may_use(const Node& node, const Wish& wish) const {
  return (uses_late_ || !node.is_late) && (wish.duration == 0 || wish.duration < node.time_left) &&
         wish.filter.admits(node.free.total(), node.id) &&
         (domain_.empty() || domain_of(node.free.total(), wish.levels, wish.level) == domain_);
}

// Takes the domain in which the nodes that must be launched cost least.
bool NodePlan::place_in_one_domain(const Wish& wish) {
  std::map<std::string, NodePlan> trials;
  auto trial_of = [&](const Node& node) -> NodePlan& {
    return trials[may_use(node, wish) ? domain_of(node.free.total(), wish.levels, wish.level) : ""];
  };
  for (const Offer& offer : offers_) trial_of(offer.empty).offers_.push_back(offer);
  for (const Node& node : nodes_) trial_of(node).add(node.free);
  trials.erase("");
  std::optional<double> lowest_cost;
  for (auto& [domain, trial] : trials) {
    std::size_t from = 0;
    ++trial.turn_;
    trial.uses_late_ = uses_late_;
    if (!trial.place_anywhere(wish, 1, from)) continue;
    double cost = 0;
    for (const NodeType* type : trial.take_launches()) cost += type->cost;
    if (lowest_cost && cost >= *lowest_cost) continue;
    lowest_cost = cost;
    domain_ = domain;
  }
  std::size_t from = 0;
  bool is_placed = lowest_cost && place_anywhere(wish, 1, from);
  domain_.clear();
  return is_placed;
}

bool NodePlan::place(const Wish& wish, std::uint64_t alike, std::size_t& from) {
  std::vector<Taken> taken;
  std::size_t before = nodes_.size(), at = wish.bundles.size() == 1 ? from : 0;
  bool apart = wish.strategy == Strategy::strict_spread;
  for (std::size_t i = 0; i < wish.bundles.size(); ++i) {
    const Resources& bundle = wish.bundles[i];
    if (i > 0 && !(bundle == wish.bundles[i - 1])) at = 0;
    while (at < nodes_.size() && ((apart && nodes_[at].last == turn_) || !nodes_[at].free.fits(bundle) ||
                                  !may_use(nodes_[at], wish)))
      ++at;
    std::uint64_t left = apart ? 1 : std::max<std::uint64_t>(alike, wish.bundles.size() - i);
    if (at == nodes_.size() && !launch_cheapest(wish, {bundle}, left)) {
      undo(taken, before);
      return false;
    }
    take(at, bundle, taken);
  }
  from = at;
  return true;
}

bool NodePlan::place_together(const Wish& wish, std::size_t& from) {
  while (from < nodes_.size() && !(may_use(nodes_[from], wish) && holds_all(nodes_[from].free, wish.bundles)))
    ++from;
  if (from == nodes_.size() && !launch_cheapest(wish, wish.bundles, 1)) return false;
  std::vector<Taken> taken;
  for (const Resources& bundle : wish.bundles) {
    if (nodes_[from].free.fits(bundle)) take(from, bundle, taken);
  }
  return true;
}

// It ignores the costs.
bool NodePlan::place_like_scheduler(const Wish& wish, bool may_launch) {
  struct Candidate {
    std::optional<std::size_t> node;
    std::size_t offer = kNoOffer;
  };
  std::vector<Candidate> candidates;
  std::vector<Host> hosts;  // An ID is the position in `candidates`, counted from 1.
  auto consider = [&](const Node& node, Candidate candidate) {
    if (!may_use(node, wish)) return;
    candidates.push_back(candidate);
    hosts.push_back({{candidates.size()}, &node.free, 0});
  };
  for (std::size_t i = 0; i < nodes_.size(); ++i) consider(nodes_[i], {i});
  for (std::size_t i = 0; may_launch && i < offers_.size(); ++i) {
    for (auto left = std::min<std::size_t>(offers_[i].launches_left, wish.bundles.size()); left > 0; --left)
      consider(offers_[i].empty, {std::nullopt, i});
  }
  auto chosen =
      plan_gang(hosts, wish.bundles, wish.strategy == Strategy::spread ? Strategy::pack : wish.strategy);
  if (!chosen) return false;
  std::vector<Taken> taken;
  for (std::size_t i = 0; i < wish.bundles.size(); ++i) {
    Candidate& candidate = candidates[(*chosen)[i].value - 1];
    std::size_t node = candidate.node ? *candidate.node : launch(candidate.offer);
    candidate.node = node;
    if (nodes_[node].free.fits(wish.bundles[i])) take(node, wish.bundles[i], taken);
  }
  return true;
}

// Chooses the type with the lowest cost per request. `alike` is the number of identical requests.
bool NodePlan::launch_cheapest(const Wish& wish, const std::vector<Resources>& bundles, std::uint64_t alike) {
  std::size_t best = kNoOffer;
  std::pair<bool, double> lowest;
  for (std::size_t i = 0; i < offers_.size(); ++i) {
    const Offer& offer = offers_[i];
    if (offer.launches_left == 0 || !may_use(offer.empty, wish)) continue;
    const NodeSlots& slots = offer.empty.free;
    std::int64_t max = static_cast<std::int64_t>(std::min<std::uint64_t>(alike, 1'000'000));
    std::int64_t fit =
        bundles.size() == 1 ? count_fitting(slots, bundles[0], max) : holds_all(slots, bundles);
    if (fit == 0) continue;
    std::pair price(offer.empty.is_late, offer.type->cost / static_cast<double>(fit));
    if (best != kNoOffer && price >= lowest) continue;
    best = i;
    lowest = price;
  }
  if (best != kNoOffer) launch(best);
  return best != kNoOffer;
}

std::size_t NodePlan::launch(std::size_t offer) {
  --offers_[offer].launches_left;
  nodes_.emplace_back(offers_[offer].empty).offer = offer;
  return nodes_.size() - 1;
}

void NodePlan::take(std::size_t node, const Resources& bundle, std::vector<Taken>& taken) {
  Node& there = nodes_[node];
  taken.push_back({node, &bundle, there.free.take(bundle)});
  ++there.uses;
  there.last = turn_;
}

void NodePlan::undo(const std::vector<Taken>& taken, std::size_t nodes) {
  for (const Taken& one : taken) {
    nodes_[one.node].free.give_back(*one.bundle, one.gpus);
    --nodes_[one.node].uses;
  }
  for (; nodes_.size() > nodes; nodes_.pop_back()) ++offers_[nodes_.back().offer].launches_left;
}

std::vector<const NodeType*> NodePlan::take_launches() {
  std::vector<const NodeType*> all;
  for (; taken_launches_ < nodes_.size(); ++taken_launches_) {
    if (nodes_[taken_launches_].offer != kNoOffer) all.push_back(offers_[nodes_[taken_launches_].offer].type);
  }
  return all;
}

}  // namespace troupe::gcs
