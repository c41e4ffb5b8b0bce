#include "gcs/queue/candidates.h"

#include <algorithm>
#include <set>

namespace troupe::gcs::queue {
namespace {

class CandidateSearch {
 public:
  CandidateSearch(Scheduler::State& state, const Gang& blocked, const Capacity& capacity,
                  const Reservations& reservations)
      : state_(state), blocked_(blocked), capacity_(capacity), reservations_(reservations) {}

  // A gang can preempt lower priorities. Within its quota, it can also preempt queues that exceed theirs. No
  // queue is pushed below its quota by another queue.
  std::vector<Gang*> find_preemptible() const {
    bool within_quota = state_.shares.within_quota(blocked_.queue, blocked_.shape->need);
    std::vector<Gang*> found;
    for (const Victim& victim : state_.victims) {
      bool lower = victim.priority < blocked_.demand.priority;
      if (!lower && !within_quota) break;
      if (!lower && victim.gang->queue == blocked_.queue) continue;
      if (could_replace(*victim.gang)) found.push_back(victim.gang);
    }
    std::map<std::size_t, Amounts> less;
    std::erase_if(found, [&](const Gang* victim) {
      if (victim->queue == blocked_.queue) return false;
      Amounts& gone = less[victim->queue];
      if (!state_.shares.borrows(victim->queue, gone)) return true;
      add_to(gone, victim->shape->need);
      return false;
    });
    return found;
  }

  // The first in line gets back what was lent to gangs that overtook it and have exceeded their estimates.
  void add_overdue(std::vector<Gang*>& found) const {
    if (reservations_.competes(*blocked_.shape)) return;
    for (auto [due, id] : state_.estimates) {
      if (due > state_.now) break;
      Gang* overdue = state_.find(id);
      if (overdue->since >= blocked_.demand.submitted && std::ranges::count(found, overdue) == 0)
        found.push_back(overdue);
    }
  }

  // Adds the gangs that have borrowed the blocked gang's quota, whether or not they are preemptible.
  void add_revocable(std::vector<Gang*>& found) const {
    const Shares& shares = state_.shares;
    if (!shares.reclaims_all(blocked_.queue)) return;
    Shares::Forecast forecast;
    for (GangId id : state_.leaving) shares.add_to_forecast(forecast, *state_.find(id), -1);
    for (const Gang* victim : found) shares.add_to_forecast(forecast, *victim, -1);
    for (GangId id : state_.promised)
      if (state_.find(id)->start_round != state_.round) shares.add_to_forecast(forecast, *state_.find(id), 1);
    const std::set<const Gang*> known(found.begin(), found.end());
    std::set<Victim> holders;
    for (const auto& [end, holder] : state_.running) {
      if (holder->is_in_queue && holder->state == Gang::State::running && !known.contains(holder) &&
          shares.may_revoke(blocked_, *holder, forecast) && could_replace(*holder))
        holders.insert({holder->demand.priority, holder->since, state_.find(holder->demand.id)});
    }
    for (const Victim& holder : holders) {
      if (!shares.may_revoke(blocked_, *holder.gang, forecast)) continue;
      shares.add_to_forecast(forecast, *holder.gang, -1);
      found.push_back(holder.gang);
    }
  }

 private:
  // Returns whether the blocked gang could use a node of the victim, and no reservation wants one.
  bool could_replace(const Gang& victim) const {
    const Shape& shape = *blocked_.shape;
    auto is_usable = [&](const BundlePlace& place) {
      const NodeSlots* slots = capacity_.slots(place.node);
      return slots != nullptr && shape.filter.admits(slots->total(), place.node) &&
             std::ranges::any_of(shape.bundles, [&](const Resources& one) { return slots->could_hold(one); });
    };
    auto is_wanted = [&](const BundlePlace& place) { return reservations_.wants(place.node); };
    return std::ranges::any_of(victim.places, is_usable) && std::ranges::none_of(victim.places, is_wanted);
  }

  Scheduler::State& state_;
  const Gang& blocked_;
  const Capacity& capacity_;
  const Reservations& reservations_;
};

}  // namespace

Candidates find_candidates(Scheduler::State& state, const Gang& blocked, const Capacity& capacity,
                           const Reservations& reservations) {
  CandidateSearch search(state, blocked, capacity, reservations);
  Candidates candidates{search.find_preemptible(), {}};
  search.add_overdue(candidates.willing);
  candidates.all = candidates.willing;
  search.add_revocable(candidates.all);
  return candidates;
}

}  // namespace troupe::gcs::queue
