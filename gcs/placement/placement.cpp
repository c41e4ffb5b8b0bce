#include "gcs/placement/placement.h"

#include <fmt/core.h>

#include <algorithm>
#include <string_view>

namespace troupe::gcs {

Placement::Order Placement::order_of(NodeId id, const Node& node) const {
  return {node.live, -node.slots.free().units("cpu"), id};
}

void Placement::add_node(NodeId id, const std::string& name, Resources total, bool open, GpuLinks links) {
  remove_node(id);
  Node& node = nodes_.insert_or_assign(id, Node{name, NodeSlots(std::move(total)), open, 0}).first->second;
  node.links = std::move(links);
  if (!levels_.empty()) node.rack = domain_of(node.slots.total(), levels_, levels_.back());
  nodes_in_racks_ += node.rack.empty() ? 0 : 1;
  by_name_[name] = id;
  if (open) spread_.insert(order_of(id, node));
  unblock_all();
  rejudge_ = true;
}

void Placement::set_gpu_in_service(NodeId id, std::uint16_t gpu, bool is_in_service) {
  auto at = nodes_.find(id);
  if (at == nodes_.end() || !at->second.slots.set_in_service(gpu, is_in_service)) return;
  unblock_all();
  rejudge_ = true;
  if (reserved_ == id) update_reservation();
}

GpuSlots Placement::Node::take(const Resources& wanted) {
  auto whole_gpus =
      static_cast<std::size_t>(links.are_known() ? wanted.units(kGpuName) / Resources::kOne : 0);
  if (whole_gpus == 0) return slots.take(wanted);
  GpuSlots gpus = links.choose(slots.free_gpus(), whole_gpus);
  slots.claim(wanted, gpus);
  return gpus;
}

void Placement::remove_node(NodeId id) {
  auto at = nodes_.find(id);
  if (at == nodes_.end()) return;
  spread_.erase(order_of(id, at->second));
  auto named = by_name_.find(at->second.name);
  if (named != by_name_.end() && named->second == id) by_name_.erase(named);
  nodes_in_racks_ -= at->second.rack.empty() ? 0 : 1;
  nodes_.erase(at);
  rejudge_ = true;
  if (reserved_ == id) update_reservation();
}

void Placement::set_open(NodeId id, bool open) {
  auto at = nodes_.find(id);
  if (at == nodes_.end() || at->second.open == open) return;
  at->second.open = open;
  if (open) {
    spread_.insert(order_of(id, at->second));
    unblock_all();
  } else {
    spread_.erase(order_of(id, at->second));
    if (reserved_ == id) update_reservation();
  }
}

bool Placement::is_open(NodeId id) const {
  auto at = nodes_.find(id);
  return at != nodes_.end() && at->second.open;
}

void Placement::wait(ActorId actor, const Resources& wanted, const std::string& affinity,
                     const std::vector<NodeId>& avoid, const Seat& seat, const NodeFilter& filter) {
  cancel(actor);
  Shape& shape = shapes_[Key{wanted.all(), affinity, avoid, seat, filter}];
  bool fresh = shape.queue.empty();
  if (fresh) {
    shape.wanted = wanted;
    shape.affinity = affinity;
    shape.avoid = avoid;
    shape.seat = seat;
    shape.filter = filter;
    ready_.insert({next_order_, &shape});
  }
  shape.queue.emplace(next_order_, actor);
  waiting_.emplace(actor, Ticket{&shape, next_order_});
  ++next_order_;
  if (fresh) {
    judge(shape);
  } else if (shape.infeasible) {
    judged_.push_back(actor);
  }
}

void Placement::cancel(ActorId actor) {
  auto at = waiting_.find(actor);
  if (at == waiting_.end()) return;
  auto [shape, order] = at->second;
  waiting_.erase(at);
  bool was_head = shape->queue.begin()->first == order;
  if (!was_head) {
    shape->queue.erase(order);
    return;
  }
  ready_.erase({order, shape});
  blocked_.erase({order, shape});
  shape->queue.erase(order);
  shape->passes = 0;
  if (!shape->queue.empty() && !shape->infeasible) {
    (shape->blocked ? blocked_ : ready_).insert({shape->queue.begin()->first, shape});
  }
  if (reserving_ == shape) update_reservation();
  drop_shape_if_empty(*shape);
}

void Placement::drop_shape_if_empty(Shape& shape) {
  if (shape.queue.empty())
    shapes_.erase(Key{shape.wanted.all(), shape.affinity, shape.avoid, shape.seat, shape.filter});
}

void Placement::give_back(NodeId id, const Resources& wanted, const GpuSlots& gpus) {
  auto at = nodes_.find(id);
  if (at == nodes_.end()) return;  // the node went, and all it gave with it
  Node& node = at->second;
  spread_.erase(order_of(id, node));
  node.slots.give_back(wanted, gpus);
  --node.live;
  if (node.open) spread_.insert(order_of(id, node));
  if (!wanted.empty()) unblock_all();
}

void Placement::lend_cpu(NodeId id, std::int64_t units) {
  auto at = nodes_.find(id);
  if (at == nodes_.end()) return;
  Node& node = at->second;
  spread_.erase(order_of(id, node));
  node.slots.lend_cpu(units);
  if (node.open) spread_.insert(order_of(id, node));
  unblock_all();
}

void Placement::take_cpu_back(NodeId id, std::int64_t units) {
  auto at = nodes_.find(id);
  if (at == nodes_.end()) return;
  Node& node = at->second;
  spread_.erase(order_of(id, node));
  node.slots.take_cpu_back(units);
  if (node.open) spread_.insert(order_of(id, node));
}

bool Placement::claim(NodeId id, const Resources& wanted, const GpuSlots& gpus) {
  auto at = nodes_.find(id);
  if (at == nodes_.end()) return false;
  Node& node = at->second;
  Order before = order_of(id, node);
  if (!node.slots.claim(wanted, gpus)) return false;
  spread_.erase(before);
  ++node.live;
  if (node.open) spread_.insert(order_of(id, node));
  return true;
}

bool Placement::could_hold(const Node& node, const Shape& shape) const {
  if (shape.seat.gang && !shape.seat.elsewhere) return false;
  return (shape.affinity.empty() || shape.affinity == node.name) && node.slots.could_hold(shape.wanted) &&
         shape.filter.admits(node.slots.total());
}

void Placement::expect(const std::vector<Resources>& nodes) {
  for (const Resources& node : nodes) expected_.emplace_back(node);
}

bool Placement::may_come_for(const Shape& shape) const {
  if (!shape.affinity.empty() || (shape.seat.gang && !shape.seat.elsewhere)) return false;
  return std::any_of(expected_.begin(), expected_.end(), [&](const NodeSlots& node) {
    return node.could_hold(shape.wanted) && shape.filter.admits(node.total());
  });
}

bool Placement::reserved_against(NodeId node, const Shape& shape) const {
  if (auto held = held_.find(node); held != held_.end()) {
    Resources both = held->second;
    both.add(shape.wanted);
    if (!nodes_.at(node).slots.free().covers(both)) return true;
  }
  if (reserving_ == nullptr || node != reserved_ || &shape == reserving_) return false;
  return std::any_of(shape.wanted.all().begin(), shape.wanted.all().end(),
                     [&](const auto& entry) { return reserving_->wanted.units(entry.first) > 0; });
}

bool Placement::is_usable(NodeId id, const Shape& shape) const {
  const NodeSlots& slots = nodes_.at(id).slots;
  return slots.fits(shape.wanted) && !reserved_against(id, shape) && shape.filter.admits(slots.total(), id);
}

// Within that rack, the usual order applies.
NodeId Placement::choose_in_fullest_rack(const Shape& shape) const {
  struct Rack {
    NodeId first;
    std::int64_t free_gpus = 0;
  };
  std::map<std::string_view, Rack> racks;
  int candidates_left = 512;  // This bounds the cost of each actor in a large cluster.
  for (const Order& order : spread_) {
    if (!is_usable(order.id, shape)) continue;
    const Node& node = nodes_.at(order.id);
    racks.try_emplace(node.rack, Rack{order.id}).first->second.free_gpus += node.slots.free().units(kGpuName);
    if (--candidates_left == 0) break;
  }
  auto fullest = std::min_element(racks.begin(), racks.end(), [](const auto& a, const auto& b) {
    return a.second.free_gpus < b.second.free_gpus;
  });
  return fullest == racks.end() ? NodeId{} : fullest->second.first;
}

NodeId Placement::choose(const Shape& shape) const {
  if (shape.seat.queued || (shape.seat.gang && !shape.seat.elsewhere)) return {};
  if (!shape.affinity.empty()) {
    auto named = by_name_.find(shape.affinity);
    bool ok = named != by_name_.end() && nodes_.at(named->second).open && is_usable(named->second, shape);
    return ok ? named->second : NodeId{};
  }
  if (nodes_in_racks_ > 0 && shape.avoid.empty() && shape.wanted.units(kGpuName) > 0)
    return choose_in_fullest_rack(shape);
  auto fallback = shape.avoid.end();
  for (const Order& order : spread_) {
    if (!is_usable(order.id, shape)) continue;
    auto avoided = std::find(shape.avoid.begin(), shape.avoid.end(), order.id);
    if (avoided == shape.avoid.end()) return order.id;
    fallback = std::min(fallback, avoided);
  }
  return fallback == shape.avoid.end() ? NodeId{} : *fallback;
}

// Without any node nothing is judged: the cluster is still starting.
void Placement::judge(Shape& shape) {
  bool possible = (nodes_.empty() && expected_.empty()) || bundles_.could_hold(shape.seat, shape.wanted) ||
                  std::any_of(nodes_.begin(), nodes_.end(),
                              [&](const auto& entry) { return could_hold(entry.second, shape); });
  if (shape.infeasible == !possible) return;
  shape.infeasible = !possible;
  shape.may_be = !possible && may_come_for(shape);
  std::uint64_t head = shape.queue.begin()->first;
  if (shape.infeasible) {
    ready_.erase({head, &shape});
    blocked_.erase({head, &shape});
    if (reserving_ == &shape) update_reservation();
  } else {
    shape.blocked = false;
    ready_.insert({head, &shape});
  }
  for (const auto& [order, actor] : shape.queue) judged_.push_back(actor);
}

void Placement::set_blocked(Shape& shape, bool blocked) {
  std::uint64_t head = shape.queue.begin()->first;
  shape.blocked = blocked;
  (blocked ? ready_ : blocked_).erase({head, &shape});
  (blocked ? blocked_ : ready_).insert({head, &shape});
}

void Placement::unblock_all() {
  ++changes_;
  for (const auto& [head, shape] : blocked_) {
    shape->blocked = false;
    ready_.insert({head, shape});
  }
  blocked_.clear();
}

void Placement::update_reservation() {
  Shape* before = std::exchange(reserving_, nullptr);
  NodeId there = std::exchange(reserved_, {});
  for (const auto& [head, shape] : blocked_) {
    if (shape->passes < kMostPasses) continue;
    for (const Order& order : spread_) {
      if (!could_hold(nodes_.at(order.id), *shape) || shape->excludes(order.id)) continue;
      reserving_ = shape;
      reserved_ = order.id;
      break;
    }
    if (reserving_ != nullptr) break;
  }
  // What the old one held up may go on.
  if (before != nullptr && (reserving_ != before || reserved_ != there)) unblock_all();
}

void Placement::count_pass(const Shape& granted, std::uint64_t order) {
  for (const auto& [head, shape] : blocked_) {
    if (head > order) return;
    if (shape->passes >= kMostPasses) {
      if (!reserving_) update_reservation();  // its node was lost
      return;
    }
    bool competes = std::any_of(granted.wanted.all().begin(), granted.wanted.all().end(),
                                [&](const auto& entry) { return shape->wanted.units(entry.first) > 0; });
    if (competes && ++shape->passes == kMostPasses && !reserving_) update_reservation();
    if (competes) return;
  }
}

void Placement::settle(Settled& out) {
  if (rejudge_) {
    for (auto& [key, shape] : shapes_) judge(shape);
    rejudge_ = false;
  }
  out.judged.insert(out.judged.end(), judged_.begin(), judged_.end());
  judged_.clear();
  while (!ready_.empty()) {
    auto [order, shape] = *ready_.begin();
    std::optional<NodeId> required;
    if (!shape->affinity.empty())
      required = by_name_.contains(shape->affinity) ? by_name_.at(shape->affinity) : NodeId{};
    std::uint32_t bundle = bundles_.choose(shape->seat, shape->wanted, required);
    if (bundle != kAnyBundle && !shape->excludes(bundles_.part(shape->seat.gang, bundle)->node)) {
      GangId gang = shape->seat.gang;
      ActorId actor = shape->queue.begin()->second;
      out.granted.push_back(
          {actor, bundles_.part(gang, bundle)->node, bundles_.take(gang, bundle, shape->wanted), bundle});
      cancel(actor);
      continue;
    }
    NodeId id = choose(*shape);
    if (!id) {
      set_blocked(*shape, true);
      continue;
    }
    Node& node = nodes_.at(id);
    spread_.erase(order_of(id, node));
    ActorId actor = shape->queue.begin()->second;
    out.granted.push_back({actor, id, node.take(shape->wanted)});
    ++node.live;
    spread_.insert(order_of(id, node));
    count_pass(*shape, order);
    cancel(actor);
  }
}

bool Placement::infeasible(ActorId actor) const {
  auto at = waiting_.find(actor);
  return at != waiting_.end() && at->second.shape->infeasible && !at->second.shape->may_be;
}

bool Placement::needs_another_node(ActorId actor) const {
  auto at = waiting_.find(actor);
  return at != waiting_.end() && at->second.shape->infeasible;
}

std::vector<Placement::Line> Placement::lines() const {
  std::vector<Line> all;
  all.reserve(shapes_.size());
  for (const auto& [key, shape] : shapes_)
    all.push_back({shape.wanted, shape.affinity, shape.seat, shape.filter, shape.queue});
  return all;
}

std::string Placement::reason(ActorId actor) const {
  auto at = waiting_.find(actor);
  if (at == waiting_.end()) return {};
  const Shape& shape = *at->second.shape;
  std::string what = shape.wanted.describe();
  if (shape.seat.gang && !shape.seat.elsewhere) {
    if (shape.infeasible) return fmt::format("no matching bundle of its gang can ever fit {}", what);
    if (bundles_.part(shape.seat.gang, 0) == nullptr) return "waiting for its gang to be placed";
    return fmt::format("waiting for {} to become free in its gang", what);
  }
  if (!shape.affinity.empty()) what += " on node " + shape.affinity;
  what += shape.filter.describe();
  if (shape.may_be && shape.wanted.empty())
    return "waiting for a new node to start; `troupe status` shows its progress";
  if (shape.may_be) return fmt::format("waiting for a new node with capacity for {}", what);
  if (nodes_.empty() && expected_.empty()) return "no node has joined yet";
  auto named = by_name_.find(shape.affinity);
  if (named != by_name_.end() && !shape.filter.admits(nodes_.at(named->second).slots.total()))
    return fmt::format("node {} is not one of the nodes of queue {}", shape.affinity, shape.filter.queue);
  if (shape.infeasible && shape.wanted.empty() && shape.affinity.empty() && !shape.filter.queue.empty())
    return fmt::format("queue {} has no nodes; see `troupe queue list`", shape.filter.queue);
  if (shape.infeasible && shape.wanted.empty() && !shape.affinity.empty())
    return fmt::format("no node in the cluster is named {}; `troupe status` lists the nodes", shape.affinity);
  if (shape.infeasible) return fmt::format("no node in the cluster can ever fit {}", what);
  bool is_held = std::ranges::any_of(held_, [&](const auto& held) {
    auto there = nodes_.find(held.first);
    return there != nodes_.end() && could_hold(there->second, shape) && !shape.excludes(held.first) &&
           there->second.slots.fits(shape.wanted);
  });
  return fmt::format(
      "waiting for {} to become free{}", what,
      is_held ? "; some free resources are reserved for a waiting job or placement group" : "");
}

const NodeSlots* Placement::node(NodeId id) const {
  auto at = nodes_.find(id);
  return at == nodes_.end() ? nullptr : &at->second.slots;
}

std::uint32_t Placement::live(NodeId id) const {
  auto at = nodes_.find(id);
  return at == nodes_.end() ? 0 : at->second.live;
}

std::string Placement::check() const {
  if (std::string bad = bundles_.check(); !bad.empty()) return bad;
  std::size_t queued = 0, feasible = 0, open = 0;
  for (const auto& [id, node] : nodes_) {
    if (std::string bad = node.slots.check(); !bad.empty()) return "node " + to_string(id) + ": " + bad;
    if (node.open != (spread_.count(order_of(id, node)) == 1)) return "node order is stale";
    open += node.open;
  }
  if (open != spread_.size()) return "node order has unknown entries";
  for (const auto& [key, shape] : shapes_) {
    if (shape.queue.empty()) return "an empty shape is kept";
    queued += shape.queue.size();
    feasible += !shape.infeasible;
    std::pair head{shape.queue.begin()->first, const_cast<Shape*>(&shape)};
    bool listed = ready_.count(head) + blocked_.count(head) == 1;
    if (listed == shape.infeasible) return "a shape is in the wrong list";
  }
  if (queued != waiting_.size()) return "queues and tickets differ";
  if (feasible != ready_.size() + blocked_.size()) return "lists of shapes have unknown entries";
  return {};
}

}  // namespace troupe::gcs
