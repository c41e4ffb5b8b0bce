#include "gcs/deadlocks/deadlock_tracker.h"

#include <utility>

namespace troupe::gcs {

DeadlockTracker::Verdicts DeadlockTracker::update(const ControlStore& core, ClusterWaits waits, Time now) {
  for (const auto& [process, report] : waits.processes) {
    for (const Wait& wait : report.waits) {
      for (const AwaitedRequest& request : wait.requests) {
        auto known = first_seen_.find({process, request.key});
        waits.first_seen[{process, request.key}] = known == first_seen_.end() ? now : known->second;
      }
    }
  }
  waits.now = now;
  Verdicts verdicts;
  std::map<std::uint64_t, Tracked> previous = std::exchange(tracked_, {});
  for (Deadlock& deadlock : find_deadlocks(core, waits)) {
    auto known = previous.find(deadlock.fingerprint);
    Tracked& entry = tracked_[deadlock.fingerprint];
    entry = known == previous.end() ? Tracked{{}, now, 0} : known->second;
    entry.deadlock = std::move(deadlock);
    if (entry.reported_at == 0 && now - entry.found_at >= kConfirmationTime) {
      entry.reported_at = now;
      verdicts.to_report.push_back(entry.deadlock);
    }
    if (entry.reported_at != 0 && timeout_ != 0 && !entry.deadlock.times_out &&
        now - entry.reported_at >= timeout_)
      verdicts.to_break.push_back(entry.deadlock);
  }
  first_seen_ = std::move(waits.first_seen);
  return verdicts;
}

std::vector<const Deadlock*> DeadlockTracker::reported() const {
  std::vector<const Deadlock*> all;
  for (const auto& [fingerprint, entry] : tracked_)
    if (entry.reported_at != 0) all.push_back(&entry.deadlock);
  return all;
}

}  // namespace troupe::gcs
