// Scales the fleet up for pending work, and down when nodes are no longer needed.
#include <fmt/core.h>

#include <algorithm>
#include <cmath>

#include "core/base/labels.h"
#include "gcs/autoscaler/autoscaler.h"

namespace troupe::gcs {
namespace {

constexpr std::size_t kMaxNotes = 20;
constexpr double kSpare = 1.25;  // The factor of headroom over the required number of nodes.

// Returns the fraction of a node of this type that the node's work occupies.
double load_of(const NodeType& type, const SeenNode& node) {
  double load = 0;
  for (const auto& [name, units] : type.resources.all()) {
    auto used = static_cast<double>(node.slots->total().units(name) - node.slots->free().units(name));
    load = std::max(load, used / static_cast<double>(units));
  }
  return load;
}

NodeSlots slots_of(const NodeType& type, const Instance& starting) {
  return NodeSlots(with_label(type.resources, name_label(starting.name)));
}

}  // namespace

std::uint32_t Autoscaler::count(const NodeType& type, bool only_staying) const {
  std::uint32_t all = 0;
  for (const auto& [number, one] : known_) {
    InstancePhase phase = one.record.phase;
    if (one.record.type != type.name || phase == InstancePhase::gone) continue;
    all += !only_staying || phase <= InstancePhase::joined;
  }
  return all;
}

void Autoscaler::explain(const Wish& wish, std::uint64_t left) {
  if (unserved_.size() >= kMaxNotes || !wish.filter.allowed_names.empty()) return;
  std::string what = wish.who;
  if (left > 1) what += " and " + std::to_string(left - 1) + " more";
  if (const Resources* never = find_impossible(types_, wish)) {
    what += fmt::format(": no node type can fit {}{}", never->describe(), wish.filter.describe());
    if (!wish.level.empty()) what += fmt::format(" and has the label {}", wish.level);
    Wish brief = wish;
    brief.duration = 0;
    if (find_impossible(types_, brief) == nullptr)
      what += fmt::format(" for {} s within its time limit", wish.duration / 1000);
    if (wish.strategy == Strategy::strict_pack && wish.bundles.size() > 1)
      what += ", " + std::to_string(wish.bundles.size()) + " times on one node";
    for (const auto& wanted : never->all()) {
      if (is_name_label(wanted.first)) return;  // It waits for that node, not for a new one.
      auto names = [&](const NodeType& type) { return type.resources.units(wanted.first) > 0; };
      if (std::none_of(types_.begin(), types_.end(), names))
        what += fmt::format("; no node type provides {}", wanted.first);
    }
    unserved_.push_back(what);
    return;
  }
  std::string limits;
  for (const NodeType& type : types_) {
    if (find_impossible({type}, wish) != nullptr) continue;
    if (count(type, false) >= type.max) {
      unserved_.push_back(
          fmt::format("{}: node type {} is at its maximum of {} nodes", what, type.name, type.max));
      return;
    }
    if (pauses_.count(type.name) == 0) limits += ", " + std::to_string(type.max) + " of type " + type.name;
  }
  if (wish.bundles.size() > 1 && !limits.empty())
    unserved_.push_back(fmt::format("{}: it needs more nodes than the maximum allows{}", what, limits));
}

void Autoscaler::grow(const FleetSnapshot& snapshot, const Nodes& nodes, Time now, Orders& out) {
  NodePlan plan;
  unserved_.clear();
  std::uint32_t batch = rules_.batch;
  for (const NodeType& type : types_) {
    std::uint32_t there = count(type, false);
    auto pause = pauses_.find(type.name);
    bool waits = pause != pauses_.end() && now < pause->second.until;
    std::uint32_t launches_left = waits || there >= type.max ? 0 : type.max - there;
    for (std::uint32_t stay = count(type, true); stay < type.min && launches_left > 0 && batch > 0;
         ++stay, --launches_left, --batch)
      launch(snapshot, type, {}, fmt::format("to keep the minimum of {} nodes", type.min), now, out);
    plan.offer(type, launches_left, is_late(type.name, now));
  }
  std::map<std::string, std::size_t> places;
  for (const SeenNode& node : snapshot.nodes) {
    if (node.is_open) places[node.name] = plan.add(*node.slots, node.time_left, node.id) + 1;
  }
  // Starting nodes are used before nodes that are draining.
  for (InstancePhase last : {InstancePhase::launched, InstancePhase::leaving}) {
    for (auto& [number, one] : known_) {
      bool is_starting = one.record.phase <= InstancePhase::launched;
      if (is_starting != (last == InstancePhase::launched) || (!is_starting && one.record.phase != last))
        continue;
      if (places.count(one.record.name) != 0 || one.is_drained) continue;
      const NodeType* type = this->type(one.record.type);
      auto node = nodes.find(one.record.name);
      if (node != nodes.end())
        places[one.record.name] =
            plan.add(*node->second->slots, node->second->time_left, node->second->id) + 1;
      else if (is_starting && type != nullptr)
        places[one.record.name] =
            plan.add(slots_of(*type, one.record), type->time_left(), {}, is_overdue(one, now)) + 1;
    }
  }
  serve(snapshot, plan, batch, now, out);
  std::set<std::string> kept = wanted_overdue(snapshot, now);
  for (auto& [number, one] : known_) {
    auto place = places.find(one.record.name);
    auto node = nodes.find(one.record.name);
    if (place == places.end() && node == nodes.end()) continue;
    bool is_needed =
        kept.contains(one.record.name) || (place != places.end() && plan.is_used(place->second - 1));
    if (is_needed || (node != nodes.end() && node->second->works))
      one.idle_since = 0;
    else if (one.idle_since == 0)
      one.idle_since = now;
    if (is_needed) advance(one, InstanceTrigger::needed, now, out);
  }
}

// Late nodes get only the work that all others cannot hold. Work counts toward its limits once it has a node,
// so that work which cannot get one does not hold up the rest.
void Autoscaler::serve(const FleetSnapshot& snapshot, NodePlan& plan, std::uint32_t max_launches, Time now,
                       Orders& out) {
  LimitBudget limits = snapshot.limits;
  auto serve_up_to = [&](const Wish& wish, std::uint64_t max) {
    std::uint64_t served = plan.serve(wish, limits.room(wish.claim, max));
    limits.charge(wish.claim, served);
    for (const NodeType* type : plan.take_launches()) {
      if (max_launches == 0) break;
      --max_launches;
      launch(snapshot, *type, wish.filter, "for " + wish.who, now, out);
    }
    return served;
  };
  std::vector<std::uint64_t> left;
  left.reserve(snapshot.wishes.size());
  for (const Wish& wish : snapshot.wishes) left.push_back(wish.count - serve_up_to(wish, wish.count));
  bool has_late = std::ranges::any_of(types_, [&](const NodeType& type) { return is_late(type.name, now); });
  plan.use_late_nodes();
  for (std::size_t i = 0; i < left.size(); ++i) {
    const Wish& wish = snapshot.wishes[i];
    if (has_late) left[i] -= serve_up_to(wish, left[i]);
    if (std::uint64_t unserved = limits.room(wish.claim, left[i])) explain(wish, unserved);
  }
}

// An overdue launch keeps its place in its provider's queue while waiting work could use it, because its
// substitute may take even longer.
std::set<std::string> Autoscaler::wanted_overdue(const FleetSnapshot& snapshot, Time now) const {
  std::set<std::string> wanted;
  for (const NodeType& type : types_) {
    NodePlan plan;
    std::vector<std::string> names;
    for (const auto& [number, one] : known_) {
      if (one.record.type != type.name || !is_overdue(one, now)) continue;
      plan.add(slots_of(type, one.record), type.time_left());
      names.push_back(one.record.name);
    }
    if (names.empty()) continue;
    for (const Wish& wish : snapshot.wishes) plan.serve(wish, snapshot.limits.room(wish.claim, wish.count));
    for (std::size_t i = 0; i < names.size(); ++i)
      if (plan.is_used(i)) wanted.insert(names[i]);
  }
  return wanted;
}

void Autoscaler::shrink(const Nodes& nodes, Time now, Orders& out) {
  std::map<std::string, std::uint32_t> stay;
  for (const NodeType& type : types_) stay[type.name] = count(type, true);
  for (auto& [number, one] : known_) {
    const NodeType* type = this->type(one.record.type);
    bool is_idle = one.idle_since != 0 && !one.is_launching &&
                   now - one.idle_since >= (type == nullptr ? 0 : rules_.idle);
    if (!is_idle || (type != nullptr && stay[type->name] <= type->min)) continue;
    std::string why = fmt::format("idle for {} s", rules_.idle / 1000);
    if (type == nullptr) why = fmt::format("node type {} is no longer configured", one.record.type);
    if (advance(one, InstanceTrigger::unneeded, now, out, why) && type != nullptr) --stay[type->name];
  }
  for (const NodeType& type : types_) close_surplus(type, nodes, now, out);
}

// Work that is spread over many nodes leaves none idle, although fewer would suffice. The least loaded nodes
// are closed, and are removed when their work has finished. Pending work reopens them.
void Autoscaler::close_surplus(const NodeType& type, const Nodes& nodes, Time now, Orders& out) {
  std::vector<std::pair<double, Known*>> there;
  double load = 0;
  for (auto& [number, one] : known_) {
    if (one.record.type != type.name) continue;
    auto node = nodes.find(one.record.name);
    if (node == nodes.end()) continue;
    double own = load_of(type, *node->second);
    load += own;
    if (one.record.phase == InstancePhase::joined) there.emplace_back(own, &one);
  }
  Peaks& peaks = peaks_[type.name];
  auto need = static_cast<std::uint32_t>(std::ceil(load));
  while (!peaks.empty() && peaks.back().second <= need) peaks.pop_back();
  peaks.emplace_back(now, need);
  while (peaks.front().first < now - rules_.idle) peaks.pop_front();
  auto enough = static_cast<std::uint32_t>(std::ceil(kSpare * peaks.front().second));
  enough = std::max(enough, type.min);
  if (now - began_ < rules_.idle || there.size() <= enough || !out.launch.empty()) return;
  std::sort(there.begin(), there.end(), [](const auto& a, const auto& b) { return a.first < b.first; });
  there.resize(there.size() - enough);
  for (const auto& [own, one] : there) {
    // A node that has recently joined or been reopened was needed.
    if (now - one->record.since < rules_.idle) continue;
    advance(*one, InstanceTrigger::unneeded, now, out, "the current load fits on fewer nodes");
  }
}

}  // namespace troupe::gcs
