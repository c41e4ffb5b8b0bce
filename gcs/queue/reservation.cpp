#include "gcs/queue/reservation.h"

#include <algorithm>
#include <utility>

namespace troupe::gcs::queue {
namespace {

Resources beyond_of(const Resources& all, const Resources& part) {
  Resources left;
  for (const auto& [name, units] : all.all()) {
    if (std::int64_t more = units - part.units(name); more > 0) left.set_units(name, more);
  }
  return left;
}

// Releases the resources of running gangs in the order of their expected ends, until the gang fits. The step
// size doubles while it does not fit, and then halves.
class Search {
 public:
  Search(const Capacity& start, const Shape& shape, Endings& endings) : shape_(shape), endings_(endings) {
    layers_.emplace_back(start.hosts());
  }

  bool run() {
    if (!shape_.is_confined() && std::count(shape_.bundles.begin(), shape_.bundles.end(),
                                            shape_.bundles[0]) == std::ssize(shape_.bundles))
      return run_for_alike();
    std::size_t step = 1, enough = 0;  // This many endings are known to suffice, unless it is 0.
    while (true) {
      std::size_t count = batch(step);
      if (count == 0) return false;
      Capacity next(layers_.back().hosts());
      for (std::size_t i = 0; i < count; ++i) next.give_back(*waiting_[i].shape, *waiting_[i].places);
      if (next.plan(shape_)) {
        if (step == 1) {
          at_ = waiting_[count - 1].at;
          layers_.push_back(std::move(next));
          return true;
        }
        enough = count;
        step /= 2;
        continue;
      }
      waiting_.erase(waiting_.begin(), waiting_.begin() + static_cast<std::ptrdiff_t>(count));
      layers_.push_back(std::move(next));
      enough -= std::min(enough, count);
      step = enough > 0 ? std::max<std::size_t>(1, std::min(step, enough / 2)) : step * 2;
    }
  }
  Time at() const { return at_; }
  const Capacity& capacity() const { return layers_.back(); }

 private:
  // With equal bundles, it is enough to recount how many fit on the nodes where resources were released.
  bool run_for_alike() {
    Capacity& capacity = layers_.back();
    std::vector<std::int64_t> fitting(capacity.hosts().size());
    std::int64_t all = std::ssize(shape_.bundles), sum = 0;
    auto judge = [&](std::size_t host) {
      std::int64_t max = shape_.strategy == Strategy::strict_spread ? 1 : all;
      std::int64_t count = count_fitting(*capacity.hosts()[host].slots, shape_.bundles[0], max);
      if (shape_.strategy == Strategy::strict_pack && count < all) count = 0;
      if (shape_.excludes(capacity.hosts()[host].id)) count = 0;
      sum += count - std::exchange(fitting[host], count);
    };
    for (std::size_t host = 0; host < fitting.size(); ++host) judge(host);
    while (sum < all) {
      std::size_t count = batch(1);
      if (count == 0) return false;
      at_ = waiting_[0].at;
      for (std::size_t i = 0; i < count; ++i) {
        capacity.give_back(*waiting_[i].shape, *waiting_[i].places);
        for (const BundlePlace& place : *waiting_[i].places) {
          if (std::size_t host = capacity.find(place.node); host < fitting.size()) judge(host);
        }
      }
      waiting_.erase(waiting_.begin(), waiting_.begin() + static_cast<std::ptrdiff_t>(count));
    }
    return true;
  }
  // Returns `step`, extended to include the endings at the same time as the last one.
  std::size_t batch(std::size_t step) {
    std::size_t count = 0;
    while (count < step || (waiting_[count - 1].at != kNever && may_follow(count))) {
      if (count == waiting_.size() && !pull()) break;
      ++count;
    }
    return count;
  }
  bool may_follow(std::size_t count) {
    return (count < waiting_.size() || pull()) && waiting_[count].at == waiting_[count - 1].at;
  }
  bool pull() {
    auto next = endings_.next();
    if (next) waiting_.push_back(*next);
    return next.has_value();
  }

  const Shape& shape_;
  Endings& endings_;
  std::deque<Ending> waiting_;
  std::deque<Capacity> layers_;  // Each overlays the previous one.
  Time at_ = kNever;
};

}  // namespace

Endings::Endings(const Running& running, std::vector<Ending> started, Time now, Time gave_up_at)
    : at_(running.begin()),
      end_(running.end()),
      started_(std::move(started)),
      now_(now),
      gave_up_at_(gave_up_at) {
  std::stable_sort(started_.begin(), started_.end(),
                   [](const Ending& a, const Ending& b) { return a.at > b.at; });
}

std::optional<Ending> Endings::next() {
  for (; at_ != end_; ++at_) {
    if (at_->second->state == Gang::State::leaving) continue;
    if (at_->second->retained_since == kNever || at_->second->first_retained_at > gave_up_at_) break;
    endless_.push_back(at_->second);
  }
  if (at_ != end_ && (started_.empty() || at_->first.first <= started_.back().at)) {
    const Gang& gang = *at_->second;
    Time at = std::max(now_, at_->first.first);
    ++at_;
    if (gang.retained_since != kNever) retained_.push_back(&gang);
    return Ending{at, gang.shape.get(), &gang.places};
  }
  if (started_.empty()) return std::nullopt;
  Ending next = started_.back();
  started_.pop_back();
  return next;
}

Reservation::Reservation(const Capacity& now, const Capacity& soon, Time soon_at, const Shape& shape,
                         Endings endings)
    : now_(now), beyond_(now) {
  Search search(soon, shape, endings);
  auto nodes = &soon == &now ? std::nullopt : soon.plan(shape);
  const Capacity* then = &soon;
  at_ = soon_at;
  if (!nodes) {
    at_ = search.run() ? std::max(soon_at, search.at()) : kNever;
    then = &search.capacity();
    nodes = then->plan(shape);
  }
  if (!nodes) nodes = plan_beside(endings.endless(), shape);  // Work outside of gangs may hold the resources.
  if (!nodes) return;
  for (const Held& wanted : sum_by_node(shape, *nodes)) {
    NodeSlots left = *then->slots(wanted.node);
    Resources comes = beyond_of(left.free(), now.slots(wanted.node)->free());
    if (Resources held = beyond_of(wanted.wanted, comes); !held.empty()) held_.push_back({wanted.node, held});
    hold_free(left, wanted.wanted);
    then_.emplace(wanted.node, std::move(left));
    refresh(wanted.node);
  }
  for (const Gang* gang : endings.retained()) {
    if (std::ranges::any_of(gang->places, [this](const BundlePlace& place) { return wants(place.node); }))
      retained_since_ = std::min(retained_since_, gang->retained_since);
  }
}

// Plans on nodes that have only the endless gangs. These are idle, so they have lent their CPUs.
std::optional<std::vector<NodeId>> Reservation::plan_beside(const std::vector<const Gang*>& endless,
                                                            const Shape& shape) {
  std::deque<NodeSlots> empty;
  std::vector<Host> hosts = now_.hosts();
  for (Host& host : hosts) host.slots = &empty.emplace_back(host.slots->total());
  auto nodes = shape.plan_on(hosts);
  if (!nodes || endless.empty()) return nodes;
  std::map<NodeId, Resources> planned;
  for (Held& wanted : sum_by_node(shape, *nodes)) planned[wanted.node] = std::move(wanted.wanted);
  for (const Gang* gang : endless) {
    for (std::size_t i = 0; i < gang->places.size(); ++i) {
      NodeId node = gang->places[i].node;
      std::size_t host = now_.find(node);
      if (host == hosts.size()) continue;
      Resources kept = gang->shape->bundles[i];
      kept.set_units("cpu", 0);
      // The slots have other numbers here if a GPU is out of service.
      if (!empty[host].claim(kept, gang->places[i].gpus)) hold_free(empty[host], kept);
      if (!blocker_ && !empty[host].fits(planned[node])) blocker_ = gang->demand.id;
    }
  }
  return blocker_ ? shape.plan_on(hosts) : nodes;
}

void Reservation::refresh(NodeId node) {
  const NodeSlots& now = *now_.slots(node);
  auto then = then_.find(node);
  if (then == then_.end()) return beyond_.show(node, now);
  NodeSlots view = now;
  hold_free(view, beyond_of(now.free(), then->second.free()));
  beyond_.show(node, views_.insert_or_assign(node, std::move(view)).first->second);
}

void Reservation::took(const Shape& shape, const std::vector<NodeId>& nodes, bool beyond) {
  for (const Held& taken : sum_by_node(shape, nodes)) {
    auto then = then_.find(taken.node);
    if (beyond && then != then_.end()) hold_free(then->second, taken.wanted);
    refresh(taken.node);
  }
}

}  // namespace troupe::gcs::queue
