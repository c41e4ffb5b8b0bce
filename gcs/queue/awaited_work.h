// Finds the waiting gangs on which a blocked gang depends, so that it does not keep them from starting
// (docs/design/policy.md). Internal to gcs/queue.
//
// A blocked gang waits for running gangs, its *holders*. A holder may in turn wait for a request that was
// made within it, or for any other request of its unit. Letting the former start first costs the blocked gang
// nothing, because they end with the holder. The latter may outlast the holder, so they overtake only when
// the blocked gang has timed out on the holder.
//
// Owner: one round of the scheduler.
#pragma once

#include <set>
#include <tuple>
#include <vector>

#include "gcs/queue/scheduler_state.h"

namespace troupe::gcs::queue {

using Holders = std::vector<const Gang*>;

class AwaitedWork {
 public:
  AwaitedWork(Scheduler::State& state, Time now) : state_(state), now_(now) {}

  // Returns the running gangs in the order in which `blocked` expects them to end. `started` has those of
  // this round.
  Endings endings_for(const Gang& blocked, std::vector<Ending> started = {}) const;
  // Returns the gangs that must end before `blocked` is within the limit of its queue.
  Holders holders_at_limit(const Gang& blocked) const;

  // Returns whether the timeout of `blocked` has just expired, which can change endings_for().
  bool update_timeout(Gang& blocked, const Holders& holders);
  // Adds the waiting gangs on which these holders depend.
  void add(const Gang& blocked, const Holders& holders);

  // In the order of their discovery. add() appends to it.
  const std::vector<Gang*>& requests() const { return requests_; }
  bool contains(const Gang& gang) const { return known_.contains(gang.demand.id); }
  // Returns true once for all requests that are alike, which wait for the same holders.
  bool is_first_of_its_kind(const Gang& request);
  // Returns whether the unit already has a worker like this one that makes progress.
  bool is_extra_worker(const Gang& request) const;

 private:
  const Unit* unit_with_requests(const Gang& holder) const;
  bool may_be_stalled(const Gang& holder) const;
  void wake_at(Time time);

  Scheduler::State& state_;
  Time now_;
  std::vector<Gang*> requests_;
  std::set<GangId> known_;
  std::set<JobId> whole_units_;  // All of their requests are known.
  std::set<std::tuple<const Shape*, JobId, std::vector<GangId>>> followed_;
};

// Returns by how much the gang would exceed limits. It may use the CPUs that its waiting parents have lent.
std::vector<Shares::Excess> excesses_of(Scheduler::State& state, const Gang& gang);

}  // namespace troupe::gcs::queue
