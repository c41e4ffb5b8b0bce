// The policies `fifo`, `backfill` and `fair`. They consider gangs in queue order, and make a reservation for
// the first gang that does not fit.
#include "gcs/queue/scheduler_state.h"
#include "gcs/queue/victims.h"

namespace troupe::gcs {
namespace {

using queue::Amounts;
using queue::Capacity;
using queue::Gang;
using queue::kNever;
using queue::Reservation;
using queue::Shape;
using queue::Why;

constexpr int kMaxSearches = 16;  // The limit of victim searches per round.
constexpr Time kMinRetentionTimeout = 10'000;

class InOrder {
 public:
  InOrder(Scheduler::State& state, const std::vector<Host>& hosts, Time now, Decisions& out)
      : state_(state), now_(now), out_(out), capacity_(hosts), free_(state.shares.free()) {}

  void run() {
    for (GangId id : std::vector(state_.promised)) keep_promise(*state_.find(id));
    state_.lines.begin();
    std::vector<const Gang*> candidates(state_.shares.size());
    for (std::size_t i = 0; i < candidates.size(); ++i) candidates[i] = next_of(i);
    while (!over_) {
      std::size_t queue = state_.shares.next(candidates);
      if (queue == candidates.size()) break;
      consider(*state_.lines.first(queue));
      candidates[queue] = next_of(queue);
    }
    for (const Gang* gang : started_) state_.shares.remove(*gang);
    if (reservation_) {
      const auto& more = reservation_->held();
      state_.held.insert(state_.held.end(), more.begin(), more.end());
    }
  }

 private:
  // Returns the queue's first gang that may still fit in this round.
  Gang* next_of(std::size_t queue) {
    while (Gang* gang = state_.lines.choose(queue, state_.shares)) {
      bool too_long = gang->shape->too_long == state_.round;
      if (gang->shape->full == state_.round || (too_long && all_outlast(*gang)))
        state_.lines.drop_line(queue);
      else if (!gang->promised.empty() || (too_long && outlasts(*gang)))
        state_.lines.pass(queue);
      else
        return gang;
    }
    return nullptr;
  }

  // Returns whether the gang would still be running when the reservation starts.
  bool outlasts(const Gang& gang) const {
    if (!reservation_) return false;
    Time ends = gang.ends(now_);
    return ends == kNever || ends > reservation_->at();
  }

  // Returns whether that holds for every gang in this gang's line.
  bool all_outlast(const Gang& gang) const {
    return reservation_ && (gang.length == 0 || (Time{1} << (gang.length - 1)) > reservation_->at() - now_);
  }

  void consider(Gang& gang) {
    Shape& shape = *gang.shape;
    if (state_.shares.beyond_limit(gang.queue, shape.need)) {
      set_reason(gang, Why::limit);
      if (state_.shares.beyond_limit(gang.queue, shape.need, true)) return state_.lines.drop_line(gang.queue);
      return state_.lines.drop(gang.queue);
    }
    bool beyond = outlasts(gang);
    Capacity& capacity = beyond ? reservation_->beyond() : capacity_;
    if (auto nodes = may_fit(shape) ? capacity.plan_often(shape) : std::nullopt) {
      start(gang, *nodes, beyond);
      return state_.lines.pass(gang.queue);
    }
    if (preempt_for(gang, capacity)) return state_.lines.pass(gang.queue);
    if (!reservation_) reserve(gang);
    if (beyond) {
      shape.too_long = state_.round;
      set_reason(gang, Why::behind);
      return state_.lines.pass(gang.queue);
    }
    shape.full = state_.round;
    state_.lines.drop_line(gang.queue);
  }

  void set_reason(Gang& gang, Why why) {
    gang.why = why;
    gang.why_round = state_.round;
  }

  bool may_fit(const Shape& shape) const {
    for (std::size_t i = 0; i < shape.need.size(); ++i) {
      if (shape.need[i] > (i < free_.size() ? free_[i] : 0) + 1e-6) return false;
    }
    return true;
  }

  void start(Gang& gang, const std::vector<NodeId>& nodes, bool beyond) {
    places_.push_back(capacity_.take(*gang.shape, nodes));
    endings_.push_back({gang.ends(now_), gang.shape.get(), &places_.back()});
    started_.push_back(&gang);
    state_.shares.add(gang);
    queue::add_to(free_, gang.shape->need, -1);
    if (reservation_) reservation_->took(*gang.shape, nodes, beyond);
    out_.start.push_back({gang.demand.id, nodes, reservation_.has_value() && !beyond});
  }

  // A gang for which others were preempted has precedence over all other gangs.
  void keep_promise(Gang& gang) {
    if (auto nodes = capacity_.plan(*gang.shape)) {
      start(gang, *nodes, false);
    } else if (std::any_of(state_.leaving.begin(), state_.leaving.end(),
                           [&](GangId id) { return state_.find(id)->other == gang.demand.id; })) {
      hold(gang);
    } else {  // Other work has taken the resources, or a node was lost.
      gang.promised.clear();
      std::erase(state_.promised, gang.demand.id);
    }
  }

  void hold(Gang& gang) {
    set_reason(gang, Why::leaving);
    for (Held& wanted : sum_by_node(*gang.shape, gang.promised)) {
      const NodeSlots* slots = capacity_.slots(wanted.node);
      if (slots == nullptr) continue;
      Resources before = slots->free();
      capacity_.hold(wanted.node, wanted.wanted);
      if (reservation_) reservation_->refresh(wanted.node);
      before.subtract(capacity_.slots(wanted.node)->free());
      state_.held.push_back(wanted);
      Held missing{wanted.node, {}};
      for (const auto& [name, units] : wanted.wanted.all())
        missing.wanted.set_units(name, std::max<std::int64_t>(0, units - before.units(name)));
      missing_.push_back(std::move(missing));
    }
  }

  // A gang can preempt lower priorities. Within its quota, it can also preempt queues that exceed theirs. No
  // queue is pushed below its quota by another queue.
  std::vector<Gang*> possible_victims(const Gang& gang) const {
    bool within_quota = state_.shares.within_quota(gang.queue, gang.shape->need);
    std::vector<Gang*> found;
    for (const queue::Victim& victim : state_.victims) {
      bool lower = victim.priority < gang.demand.priority;
      if (!lower && !within_quota) break;
      if (!lower && victim.gang->queue == gang.queue) continue;
      const auto& places = victim.gang->places;
      bool in_the_way =
          reservation_ && std::any_of(places.begin(), places.end(), [&](const BundlePlace& place) {
            return reservation_->wants(place.node);
          });
      if (!in_the_way) found.push_back(victim.gang);
    }
    std::map<std::size_t, Amounts> less;
    std::erase_if(found, [&](const Gang* victim) {
      if (victim->queue == gang.queue) return false;
      Amounts& gone = less[victim->queue];
      if (!state_.shares.borrows(victim->queue, gone)) return true;
      queue::add_to(gone, victim->shape->need);
      return false;
    });
    // The first in line gets back what was lent to gangs that overtook it and have exceeded their estimates.
    for (auto [due, id] : state_.estimates) {
      if (reservation_ || due > now_) break;
      Gang* overdue = state_.find(id);
      if (overdue->since >= gang.demand.submitted &&
          std::find(found.begin(), found.end(), overdue) == found.end())
        found.push_back(overdue);
    }
    return found;
  }

  bool preempt_for(Gang& gang, const Capacity& capacity) {
    if (state_.policy != Policy::fair || !state_.may_preempt || searches_ == kMaxSearches) return false;
    auto candidates = possible_victims(gang);
    if (candidates.empty() || (!state_.leaving.empty() && capacity_after_preemptions().plan(*gang.shape)))
      return false;
    ++searches_;
    auto victims = choose_victims(capacity, *gang.shape, candidates, now_);
    if (!victims) return false;
    for (Gang* victim : victims->gangs) state_.preempt(*victim, gang.demand.id, now_, out_);
    gang.promised = std::move(victims->nodes);
    state_.promised.push_back(gang.demand.id);
    hold(gang);
    return true;
  }

  // Returns the capacity after the current preemptions have finished and their beneficiaries have started.
  Capacity capacity_after_preemptions() const {
    Capacity soon(capacity_);
    for (GangId id : state_.leaving) {
      const Gang& leaving = *state_.find(id);
      soon.give_back(*leaving.shape, leaving.places);
    }
    for (const Held& missing : missing_) soon.hold(missing.node, missing.wanted);
    return soon;
  }

  void plan_reservation(const Gang& gang) {
    Time soon_at = now_;
    for (GangId id : state_.leaving) soon_at = std::max(soon_at, state_.find(id)->leave_by);
    std::optional<Capacity> soon;
    if (!state_.leaving.empty()) soon.emplace(capacity_after_preemptions());
    queue::Endings endings(state_.running, endings_, now_, gang.gave_up_at);
    reservation_.emplace(capacity_, soon ? *soon : capacity_, soon_at, *gang.shape, std::move(endings));
  }

  // A retained gang may depend on work that the reservation keeps from starting, so the wait for it is
  // limited. Giving up loses what was kept. The limit doubles each time, so recurring retentions cannot
  // starve the gang.
  void limit_wait_for_retained(Gang& gang) {
    if (reservation_->retained_since() == kNever) return;
    if (Time due = reservation_->retained_since() + gang.retention_timeout; due > now_) {
      state_.wake_at = due;
      return;
    }
    gang.gave_up_at = now_;
    gang.retention_timeout = std::max(kMinRetentionTimeout, 2 * gang.retention_timeout);
    plan_reservation(gang);
  }

  void reserve(Gang& gang) {
    Shape& shape = *gang.shape;
    if (shape.impossible == state_.cluster) return;
    plan_reservation(gang);
    limit_wait_for_retained(gang);
    if (reservation_->impossible()) {
      shape.blocker = reservation_->blocker();
      reservation_.reset();
      if (shape.blocker) {
        shape.blocked = state_.round;
        state_.begin_topology_wait(gang);  // It may fit outside of its preferred domains.
      } else {
        shape.impossible = state_.cluster;
      }
      return;
    }
    state_.first = gang.demand.id;
    state_.begin_topology_wait(gang);
    set_reason(gang, Why::places);
    gang.expected = reservation_->at();
    if (gang.expected != kNever) state_.next_start = Expected{state_.first, gang.expected};
    over_ = state_.policy == Policy::fifo;
  }

  Scheduler::State& state_;
  Time now_;
  Decisions& out_;
  Capacity capacity_;
  Amounts free_;
  std::vector<const Gang*> started_;
  std::deque<std::vector<BundlePlace>> places_;
  std::vector<queue::Ending> endings_;
  std::vector<Held> missing_;  // The promised resources that preempted gangs still hold.
  std::optional<Reservation> reservation_;
  int searches_ = 0;
  bool over_ = false;
};

}  // namespace

void Scheduler::State::decide_in_order(const std::vector<Host>& hosts, Time now, Decisions& out) {
  InOrder(*this, hosts, now, out).run();
}

}  // namespace troupe::gcs
