#include "gcs/autoscaler/node_plan.h"

#include <algorithm>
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
    if (type.most > 0 && type.lasts(wish.duration)) all.emplace_back(type.resources);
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

void NodePlan::offer(const NodeType& type, std::uint32_t room) {
  offers_.push_back({&type, NodeSlots(type.resources), room});
}

std::size_t NodePlan::add(const NodeSlots& free, Time time_left) {
  nodes_.push_back({free, kNoOffer, 0, 0, time_left});
  return nodes_.size() - 1;
}

std::uint64_t NodePlan::serve(const Wish& wish) {
  std::uint64_t served = 0;
  std::size_t from = 0;  // what had no room for one has none for the next
  while (served < wish.count) {
    ++turn_;
    bool is_placed = wish.strategy == Strategy::strict_pack ? place_together(wish, from)
                                                            : place(wish, wish.count - served, from);
    if (!is_placed) break;
    ++served;
  }
  return served;
}

bool NodePlan::place(const Wish& wish, std::uint64_t alike, std::size_t& from) {
  std::vector<Taken> taken;
  std::size_t before = nodes_.size(), at = wish.bundles.size() == 1 ? from : 0;
  bool apart = wish.strategy == Strategy::strict_spread;
  for (std::size_t i = 0; i < wish.bundles.size(); ++i) {
    const Resources& bundle = wish.bundles[i];
    if (i > 0 && !(bundle == wish.bundles[i - 1])) at = 0;
    while (at < nodes_.size() && ((apart && nodes_[at].last == turn_) || !nodes_[at].free.fits(bundle) ||
                                  !lasts(nodes_[at], wish.duration)))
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
  while (from < nodes_.size() && !holds_all(nodes_[from].free, wish.bundles)) ++from;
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

// The type that costs least for each of them. `alike`: how many want such bundles.
bool NodePlan::launch(const std::vector<Resources>& bundles, std::uint64_t alike, Time duration) {
  std::size_t best = kNoOffer;
  double lowest = 0;
  for (std::size_t i = 0; i < offers_.size(); ++i) {
    const Offer& offer = offers_[i];
    if (offer.room == 0 || !offer.type->lasts(duration)) continue;
    std::int64_t most = static_cast<std::int64_t>(std::min<std::uint64_t>(alike, 1'000'000));
    std::int64_t fit =
        bundles.size() == 1 ? count_fitting(offer.empty, bundles[0], most) : holds_all(offer.empty, bundles);
    if (fit == 0) continue;
    double price = offer.type->cost / static_cast<double>(fit);
    if (best != kNoOffer && price >= lowest) continue;
    best = i;
    lowest = price;
  }
  if (best == kNoOffer) return false;
  --offers_[best].room;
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
  for (; nodes_.size() > nodes; nodes_.pop_back()) ++offers_[nodes_.back().offer].room;
}

std::vector<const NodeType*> NodePlan::take_launches() {
  std::vector<const NodeType*> all;
  for (; told_ < nodes_.size(); ++told_) {
    if (nodes_[told_].offer != kNoOffer) all.push_back(offers_[nodes_[told_].offer].type);
  }
  return all;
}

}  // namespace troupe::gcs
