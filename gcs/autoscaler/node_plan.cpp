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
    if (type.max > 0 && type.lasts(wish.duration) && has_level) all.emplace_back(type.resources);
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

void NodePlan::offer(const NodeType& type, std::uint32_t launches_left) {
  offers_.push_back({&type, NodeSlots(type.resources), launches_left});
}

std::size_t NodePlan::add(const NodeSlots& free, Time time_left) {
  nodes_.push_back({free, kNoOffer, 0, 0, time_left});
  return nodes_.size() - 1;
}

std::uint64_t NodePlan::serve(const Wish& wish) {
  std::uint64_t served = 0;
  std::size_t from = 0;  // Nodes that did not fit one request do not fit the next.
  while (served < wish.count) {
    ++turn_;
    bool is_placed =
        wish.level.empty() ? place_anywhere(wish, wish.count - served, from) : place_in_one_domain(wish);
    if (!is_placed) break;
    ++served;
  }
  return served;
}

bool NodePlan::place_anywhere(const Wish& wish, std::uint64_t alike, std::size_t& from) {
  return wish.strategy == Strategy::strict_pack ? place_together(wish, from) : place(wish, alike, from);
}

bool NodePlan::is_in_domain(const NodeSlots& node) const {
  return confined_ == nullptr || domain_of(node.total(), confined_->levels, confined_->level) == domain_;
}

// Takes the domain in which the nodes that must be launched cost least.
bool NodePlan::place_in_one_domain(const Wish& wish) {
  std::map<std::string, NodePlan> trials;
  auto trial_of = [&](const NodeSlots& node) -> NodePlan& {
    return trials[domain_of(node.total(), wish.levels, wish.level)];
  };
  for (const Offer& offer : offers_) trial_of(offer.empty).offers_.push_back(offer);
  for (const Node& node : nodes_) {
    if (lasts(node, wish.duration)) trial_of(node.free).add(node.free);
  }
  trials.erase("");
  std::optional<double> lowest_cost;
  for (auto& [domain, trial] : trials) {
    std::size_t from = 0;
    ++trial.turn_;
    if (!trial.place_anywhere(wish, 1, from)) continue;
    double cost = 0;
    for (const NodeType* type : trial.take_launches()) cost += type->cost;
    if (lowest_cost && cost >= *lowest_cost) continue;
    lowest_cost = cost;
    domain_ = domain;
  }
  if (!lowest_cost) return false;
  confined_ = &wish;
  std::size_t from = 0;
  bool is_placed = place_anywhere(wish, 1, from);
  confined_ = nullptr;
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
                                  !lasts(nodes_[at], wish.duration) || !is_in_domain(nodes_[at].free)))
      ++at;
    std::uint64_t left = apart ? 1 : std::max<std::uint64_t>(alike, wish.bundles.size() - i);
    if (at == nodes_.size() && !launch({bundle}, left, wish.duration)) {
      undo(taken, before);
      return false;
    }
    take(at, bundle, taken);
  }
  from = at;
  return true;
}

bool NodePlan::place_together(const Wish& wish, std::size_t& from) {
  while (from < nodes_.size() &&
         !(is_in_domain(nodes_[from].free) && holds_all(nodes_[from].free, wish.bundles)))
    ++from;
  if (from == nodes_.size() && !launch(wish.bundles, 1)) return false;
  std::vector<Taken> taken;
  for (const Resources& bundle : wish.bundles) {
    if (nodes_[from].free.fits(bundle)) take(from, bundle, taken);
  }
  return true;
}

bool NodePlan::lasts(const Node& node, Time duration) const {
  return node.offer != kNoOffer ? offers_[node.offer].type->lasts(duration)
                                : duration == 0 || duration < node.time_left;
}

// Chooses the type with the lowest cost per request. `alike` is the number of identical requests.
bool NodePlan::launch(const std::vector<Resources>& bundles, std::uint64_t alike, Time duration) {
  std::size_t best = kNoOffer;
  double lowest = 0;
  for (std::size_t i = 0; i < offers_.size(); ++i) {
    const Offer& offer = offers_[i];
    if (offer.launches_left == 0 || !offer.type->lasts(duration) || !is_in_domain(offer.empty)) continue;
    std::int64_t max = static_cast<std::int64_t>(std::min<std::uint64_t>(alike, 1'000'000));
    std::int64_t fit =
        bundles.size() == 1 ? count_fitting(offer.empty, bundles[0], max) : holds_all(offer.empty, bundles);
    if (fit == 0) continue;
    double price = offer.type->cost / static_cast<double>(fit);
    if (best != kNoOffer && price >= lowest) continue;
    best = i;
    lowest = price;
  }
  if (best == kNoOffer) return false;
  --offers_[best].launches_left;
  nodes_.push_back({offers_[best].empty, best});
  return true;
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
