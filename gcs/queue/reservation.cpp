#include "gcs/queue/reservation.h"

#include <algorithm>
#include <utility>

#include "core/base/labels.h"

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
      for (std::size_t i = 0; i < count; ++i) give_back(next, waiting_[i]);
      if (next.plan(shape_)) {
        if (step == 1) {
          at_ = waiting_[count - 1].at;
          release(count);
          layers_.push_back(std::move(next));
          return true;
        }
        enough = count;
        step /= 2;
        continue;
      }
      release(count);
      layers_.push_back(std::move(next));
      enough -= std::min(enough, count);
      step = enough > 0 ? std::max<std::size_t>(1, std::min(step, enough / 2)) : step * 2;
    }
  }
  Time at() const { return at_; }
  const Capacity& capacity() const { return layers_.back(); }
  const std::vector<const Gang*>& released() const { return released_; }

 private:
  static void give_back(Capacity& to, const Ending& ending) {
    to.give_back(*ending.shape, *ending.places, ending.gang != nullptr && ending.gang->end.lends);
  }
  void release(std::size_t count) {
    for (; count > 0; --count) {
      if (waiting_.front().gang != nullptr) released_.push_back(waiting_.front().gang);
      waiting_.pop_front();
    }
  }
  // With equal bundles, it is enough to recount how many fit on the nodes where resources were released.
  bool run_for_alike() {
    Capacity& capacity = layers_.back();
    std::vector<std::int64_t> fitting(capacity.hosts().size());
    std::int64_t all = std::ssize(shape_.bundles), sum = 0;
    auto judge = [&](std::size_t host) {
      std::int64_t max = shape_.strategy == Strategy::strict_spread ? 1 : all;
      std::int64_t count = count_fitting(*capacity.hosts()[host].slots, shape_.bundles[0], max);
      if (shape_.strategy == Strategy::strict_pack && count < all) count = 0;
      if (!shape_.filter.admits(capacity.hosts()[host])) count = 0;
      sum += count - std::exchange(fitting[host], count);
    };
    for (std::size_t host = 0; host < fitting.size(); ++host) judge(host);
    while (sum < all) {
      std::size_t count = batch(1);
      if (count == 0) return false;
      at_ = waiting_[0].at;
      for (std::size_t i = 0; i < count; ++i) {
        give_back(capacity, waiting_[i]);
        for (const BundlePlace& place : *waiting_[i].places) {
          if (std::size_t host = capacity.find(place.node); host < fitting.size()) judge(host);
        }
      }
      release(count);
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
  std::vector<const Gang*> released_;
  std::deque<Capacity> layers_;  // Each overlays the previous one.
  Time at_ = kNever;
};

// Plans on nodes without any load.
std::optional<std::vector<NodeId>> plan_when_idle(std::vector<Host> hosts, const Shape& shape) {
  std::deque<NodeSlots> idle;
  for (Host& host : hosts) host.slots = &idle.emplace_back(host.slots->total());
  return shape.plan_on(hosts);
}

// Returns the resources of which the node has too little. Free fractions of GPUs may be on different GPUs.
Resources lacking(const NodeSlots& slots, const Resources& wanted) {
  Resources missing = beyond_of(wanted, slots.free()), gpus;
  gpus.set_units(kGpuName, wanted.units(kGpuName));
  if (gpus.units(kGpuName) % Resources::kOne != 0 || !slots.fits(gpus)) missing.add(gpus);
  return missing;
}

bool holds_any(const Gang& gang, const std::map<NodeId, Resources>& missing) {
  for (std::size_t i = 0; i < gang.places.size(); ++i) {
    auto there = missing.find(gang.places[i].node);
    if (there == missing.end()) continue;
    for (const auto& [name, units] : there->second.all())
      if (gang.shape->bundles[i].units(name) > 0) return true;
  }
  return false;
}

}  // namespace

Endings::Endings(const Running& running, std::vector<Ending> started, Time now,
                 std::function<Delay(const Gang&)> delay_of)
    : at_(running.begin()),
      end_(running.end()),
      started_(std::move(started)),
      now_(now),
      delay_of_(std::move(delay_of)) {
  std::stable_sort(started_.begin(), started_.end(),
                   [](const Ending& a, const Ending& b) { return a.at > b.at; });
}

std::optional<Ending> Endings::next() {
  for (; at_ != end_; ++at_) {
    if (at_->second->state == Gang::State::leaving) continue;
    Delay delay = delay_of_(*at_->second);
    if (delay == Delay::none) break;
    (delay == Delay::late ? late_ : last_).push_back(at_->second);
  }
  if (at_ != end_ && (started_.empty() || at_->first.first <= started_.back().at)) {
    const Gang& gang = *at_->second;
    Time at = std::max(now_, at_->first.first);
    ++at_;
    return Ending{at, gang.shape.get(), &gang.places, &gang};
  }
  if (!started_.empty()) {
    Ending next = started_.back();
    started_.pop_back();
    return next;
  }
  std::deque<const Gang*>& delayed = late_.empty() ? last_ : late_;
  if (delayed.empty()) return std::nullopt;
  const Gang& gang = *delayed.front();
  delayed.pop_front();
  return Ending{kNever, gang.shape.get(), &gang.places, &gang};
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
  if (!nodes) nodes = plan_when_idle(now.hosts(), shape);  // Work that is exiting may hold the resources.
  if (!nodes) return;
  std::map<NodeId, Resources> missing;
  for (const Held& wanted : sum_by_node(shape, *nodes)) {
    NodeSlots left = *then->slots(wanted.node);
    Resources comes = beyond_of(left.free(), now.slots(wanted.node)->free());
    if (Resources held = beyond_of(wanted.wanted, comes); !held.empty()) held_.push_back({wanted.node, held});
    missing[wanted.node] = lacking(*now.slots(wanted.node), wanted.wanted);
    hold_free(left, wanted.wanted);
    then_.emplace(wanted.node, std::move(left));
    refresh(wanted.node);
  }
  for (const Gang* gang : search.released())
    if (holds_any(*gang, missing)) holders_.push_back(gang);
}

bool Reservation::has_node_for(const Shape& shape) const {
  return std::ranges::any_of(
      then_, [&](const auto& node) { return shape.filter.admits(node.second.total(), node.first); });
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
