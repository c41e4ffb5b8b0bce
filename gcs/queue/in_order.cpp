// The policies `fifo`, `backfill` and `fair`. They consider gangs in queue order, and make a reservation for
// the first gang that does not fit. Work on which that gang depends then gets what is left.
#include "gcs/queue/awaited_work.h"
#include "gcs/queue/candidates.h"
#include "gcs/queue/scheduler_state.h"
#include "gcs/queue/victims.h"

namespace troupe::gcs {
namespace {

using queue::Amounts;
using queue::AwaitedWork;
using queue::Capacity;
using queue::Claimant;
using queue::Gang;
using queue::kNever;
using queue::Reservation;
using queue::Reservations;
using queue::Shape;
using queue::Why;

constexpr int kMaxSearches = 16;  // The limit of victim searches per round.
// Awaited work gets a reservation of its own only after this time, so that it cannot crowd out other queues.
constexpr Time kOwnReservationAfter = 30'000;

class InOrder {
 public:
  InOrder(Scheduler::State& state, const std::vector<Host>& hosts, Time now, Decisions& out)
      : state_(state),
        hosts_(hosts),
        now_(now),
        out_(out),
        capacity_(hosts),
        free_(state.shares.free()),
        awaited_(state, now) {}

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
    start_awaited_work();
    for (const Gang* gang : started_) state_.shares.remove(*gang);
    for (const Reservations::Entry& entry : reservations_.all())
      std::ranges::copy(entry.plan->held(), std::back_inserter(state_.held));
  }

 private:
  // The part of a queue's or a user's limit that is kept for gangs that wait at it, and the work on which
  // they depend.
  struct KeptLimit {
    Amounts amounts;
    AwaitedWork awaited;
  };

  // Returns the queue's first gang that may still fit in this round.
  Gang* next_of(std::size_t queue) {
    while (Gang* gang = state_.lines.choose(queue, state_.shares)) {
      bool too_long = gang->shape->too_long == state_.round;
      if (gang->shape->full == state_.round || (too_long && all_outlast(*gang)))
        state_.lines.drop_line(queue);
      else if (!gang->promised.empty() || has_started(*gang) || (too_long && outlasts(*gang)))
        state_.lines.pass(queue);
      else
        return gang;
    }
    return nullptr;
  }

  // These apply to a shape that has just been too long. The second covers every gang in this gang's line.
  bool outlasts(const Gang& gang) const { return queue::outlasts(gang.ends(now_), gang.shape->fits_until); }
  bool all_outlast(const Gang& gang) const {
    return gang.length == 0 || (Time{1} << (gang.length - 1)) > gang.shape->fits_until - now_;
  }

  void consider(Gang& gang) {
    Shape& shape = *gang.shape;
    if (is_behind_limit(gang, {gang.queue}) || is_behind_limit(gang, gang.claimant()))
      return skip_at_limit(gang);
    if (is_at_limit(gang)) {
      set_reason(gang, Why::limit);
      if (!state_.shares.beyond_limit(gang.claimant(), shape.need, true)) keep_limit_for(gang);
      return skip_at_limit(gang);
    }
    const Reservations::Entry* outlasted = reservations_.last_outlasted(shape, gang.ends(now_));
    Capacity& capacity = reservations_.capacity_for(shape, gang.ends(now_));
    if (auto nodes = may_fit(shape) ? capacity.plan_often(shape) : std::nullopt) {
      start(gang, *nodes, outlasted == nullptr && reservations_.competes(shape));
      return state_.lines.pass(gang.queue);
    }
    if (preempt_for(gang, capacity)) return state_.lines.pass(gang.queue);
    if (reservations_.may_add(shape)) reserve(gang);
    if (outlasted != nullptr) {
      shape.too_long = state_.round;
      shape.fits_until = outlasted->plan->at();
      shape.behind = outlasted->gang;
      set_reason(gang, Why::behind);
      return state_.lines.pass(gang.queue);
    }
    shape.full = state_.round;
    state_.lines.drop_line(gang.queue);
  }

  bool has_started(const Gang& gang) const { return gang.start_round == state_.round; }

  bool is_at_limit(const Gang& gang) const {
    const Amounts& need = gang.shape->need;
    if (!state_.shares.beyond_limit(gang.claimant(), need)) return false;
    return gang.lineage.parents.empty() || state_.shares.beyond_limit(gang.claimant(), need, true) ||
           !queue::excesses_of(state_, gang).empty();
  }

  // Returns whether the gang needs a part of the limit that is kept for an earlier gang.
  bool is_behind_limit(const Gang& gang, Claimant claimant) const {
    auto kept = kept_limits_.find(claimant);
    if (kept == kept_limits_.end() || kept->second.awaited.contains(gang)) return false;
    Amounts need = gang.shape->need;
    for (std::size_t i = 0; i < std::min(need.size(), kept->second.amounts.size()); ++i)
      if (need[i] > 0) need[i] += kept->second.amounts[i];
    return state_.shares.beyond_limit(claimant, need);
  }

  // A gang that waits for its own user keeps nothing from other users.
  void keep_limit_for(Gang& gang) {
    bool waits_for_user =
        std::ranges::any_of(queue::excesses_of(state_, gang), &queue::Shares::Excess::is_of_user);
    Claimant claimant = waits_for_user ? gang.claimant() : Claimant{gang.queue};
    KeptLimit& kept = kept_limits_.try_emplace(claimant, KeptLimit{{}, {state_, now_}}).first->second;
    if (kept.awaited.contains(gang)) return;  // The gang that awaits it has followed it already.
    queue::add_to(kept.amounts, gang.shape->need);
    if (state_.started_units.empty()) return;
    std::size_t next = kept.awaited.requests().size();
    await_at_limit(gang, kept.awaited);
    for (; next < kept.awaited.requests().size(); ++next) {
      Gang& request = *kept.awaited.requests()[next];
      if (kept.awaited.is_first_of_its_kind(request) && is_at_limit(request))
        await_at_limit(request, kept.awaited);
    }
  }

  static void await_at_limit(Gang& gang, AwaitedWork& awaited) {
    queue::Holders holders = awaited.holders_at_limit(gang);
    if (awaited.update_timeout(gang, holders)) holders = awaited.holders_at_limit(gang);
    awaited.add(gang, holders);
  }

  // Later gangs of the line are alike, unless some of them are awaited or may use the CPUs of a parent.
  void skip_at_limit(const Gang& gang) {
    if (!queues_with_started_work_) {
      queues_with_started_work_.emplace();
      for (JobId unit : state_.started_units)
        for (const auto& [rank, request] : state_.units.at(unit).waiting)
          queues_with_started_work_->insert(request->queue);
    }
    if (queues_with_started_work_->contains(gang.queue))
      state_.lines.pass(gang.queue);
    else
      state_.lines.drop_line(gang.queue);
  }

  void set_reason(Gang& gang, Why why) {
    gang.why = why;
    gang.why_round = state_.round;
  }

  bool may_fit(const Shape& shape) const {
    for (std::size_t i = queue::kJobsEntry + 1; i < shape.need.size(); ++i) {
      if (shape.need[i] > (i < free_.size() ? free_[i] : 0) + 1e-6) return false;
    }
    return true;
  }

  void start(Gang& gang, const std::vector<NodeId>& nodes, bool is_backfilled) {
    record_start(gang, nodes, capacity_, is_backfilled);
    reservations_.took(*gang.shape, nodes, gang.ends(now_));
  }

  void record_start(Gang& gang, const std::vector<NodeId>& nodes, Capacity& capacity, bool is_backfilled) {
    places_.push_back(capacity.take(*gang.shape, nodes));
    endings_.push_back({gang.ends(now_), gang.shape.get(), &places_.back()});
    started_.push_back(&gang);
    gang.start_round = state_.round;
    state_.shares.add(gang);
    queue::add_to(free_, gang.shape->need, -1);
    out_.start.push_back({gang.demand.id, nodes, is_backfilled});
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
      reservations_.refresh(wanted.node);
      before.subtract(capacity_.slots(wanted.node)->free());
      state_.held.push_back(wanted);
      Held missing{wanted.node, {}};
      for (const auto& [name, units] : wanted.wanted.all())
        missing.wanted.set_units(name, std::max<std::int64_t>(0, units - before.units(name)));
      missing_.push_back(std::move(missing));
    }
  }

  bool preempt_for(Gang& gang, const Capacity& capacity) {
    if (state_.policy != Policy::fair || !state_.may_preempt || searches_ == kMaxSearches) return false;
    auto [willing, all] = queue::find_candidates(state_, gang, capacity_, reservations_);
    if (all.empty() || (!state_.leaving.empty() && capacity_after_preemptions().plan(*gang.shape)))
      return false;
    ++searches_;
    auto victims = choose_victims(capacity, *gang.shape, willing, now_);
    if (!victims && all.size() > willing.size()) victims = choose_victims(capacity, *gang.shape, all, now_);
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

  // Plans the reservation, and notes the work on which it depends.
  void plan_reservation(Gang& gang, std::optional<Reservation>& reservation) {
    Time soon_at = now_;
    for (GangId id : state_.leaving) soon_at = std::max(soon_at, state_.find(id)->leave_by);
    std::optional<Capacity> soon;
    if (!state_.leaving.empty()) soon.emplace(capacity_after_preemptions());
    auto plan = [&]() -> const queue::Holders& {
      return reservation
          .emplace(capacity_, soon ? *soon : capacity_, soon_at, *gang.shape,
                   awaited_.endings_for(gang, endings_))
          .holders();
    };
    queue::Holders holders = plan();
    if (awaited_.update_timeout(gang, holders)) holders = plan();
    awaited_.add(gang, holders);
  }

  // Awaited work that cannot start waits for further holders. Later gangs must not take what it needs
  // forever.
  void follow_awaited_work() {
    std::vector<Held> held;
    for (std::size_t next = 0; next < awaited_.requests().size(); ++next) {
      Gang& gang = *awaited_.requests()[next];
      if (!may_start_as_awaited(gang) || gang.is_next(state_.round)) continue;
      if (!awaited_.is_first_of_its_kind(gang) || awaited_.is_extra_worker(gang)) continue;
      if (is_at_limit(gang)) {
        await_at_limit(gang, awaited_);
        continue;
      }
      gang.timeout.blocked_since = std::min(gang.timeout.blocked_since, now_);
      bool has_own_reservation = now_ - gang.timeout.blocked_since >= kOwnReservationAfter;
      if (auto nodes = capacity_.plan(*gang.shape)) {
        if (has_own_reservation)
          std::ranges::move(sum_by_node(*gang.shape, *nodes), std::back_inserter(held));
        continue;
      }
      std::optional<Reservation> own;
      plan_reservation(gang, own);
      if (own && has_own_reservation) std::ranges::copy(own->held(), std::back_inserter(held));
    }
    for (const Held& wanted : held) {
      capacity_.hold(wanted.node, wanted.wanted);
      reservations_.refresh(wanted.node);
      state_.held.push_back(wanted);
    }
  }

  bool may_start_as_awaited(const Gang& gang) const {
    return !has_started(gang) && gang.promised.empty() && gang.shape->impossible != state_.cluster;
  }

  // It ignores all reservations, but not what preemptions have freed for other gangs.
  void start_awaited_work() {
    if (awaited_.requests().empty()) return;
    Capacity left(hosts_);
    std::size_t first_start = out_.start.size() - started_.size();
    for (std::size_t i = 0; i < started_.size(); ++i)
      if (!left.take_if_free(*started_[i]->shape, out_.start[first_start + i].nodes)) return;
    for (GangId id : state_.promised) {
      const Gang& gang = *state_.find(id);
      if (has_started(gang)) continue;
      for (const Held& wanted : sum_by_node(*gang.shape, gang.promised))
        left.hold(wanted.node, wanted.wanted);
    }
    std::set<const Shape*> full;
    for (Gang* gang : awaited_.requests()) {
      if (!may_start_as_awaited(*gang) || full.contains(gang->shape.get()) || is_at_limit(*gang)) continue;
      if (auto nodes = left.plan(*gang->shape))
        record_start(*gang, *nodes, left, false);
      else
        full.insert(gang->shape.get());
    }
  }

  void reserve(Gang& gang) {
    Shape& shape = *gang.shape;
    if (shape.impossible == state_.cluster) return;
    std::optional<Reservation>& reservation = reservations_.add(gang.demand.id).plan;
    plan_reservation(gang, reservation);
    if (reservation->impossible()) {
      reservations_.remove_last();
      shape.impossible = state_.cluster;
      return;
    }
    state_.begin_topology_wait(gang);
    set_reason(gang, Why::places);
    const queue::Holders& holders = reservation->holders();
    auto waiting = std::ranges::find_if(holders, [](const Gang* holder) { return holder->end.is_waiting; });
    gang.other = waiting != holders.end() ? (*waiting)->demand.id : GangId();
    gang.expected = reservation->at();
    if (!state_.first && gang.expected != kNever) state_.next_start = Expected{gang.demand.id, gang.expected};
    if (!state_.first) state_.first = gang.demand.id;
    over_ = state_.policy == Policy::fifo;
    follow_awaited_work();
  }

  Scheduler::State& state_;
  const std::vector<Host>& hosts_;
  Time now_;
  Decisions& out_;
  Capacity capacity_;
  Amounts free_;
  AwaitedWork awaited_;  // By the gangs that have reservations.
  std::map<Claimant, KeptLimit> kept_limits_;
  std::optional<std::set<std::size_t>> queues_with_started_work_;  // It is computed on first use.
  std::vector<const Gang*> started_;
  std::deque<std::vector<BundlePlace>> places_;
  std::vector<queue::Ending> endings_;
  std::vector<Held> missing_;  // The promised resources that preempted gangs still hold.
  Reservations reservations_{capacity_};
  int searches_ = 0;
  bool over_ = false;
};

}  // namespace

void Scheduler::State::decide_in_order(const std::vector<Host>& hosts, Time now, Decisions& out) {
  InOrder(*this, hosts, now, out).run();
}

}  // namespace troupe::gcs
