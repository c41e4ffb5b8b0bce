// Decides when a deadlock is reported and when its youngest request fails. It is pure.
//
// The processes answer at different moments, so one round can show a cycle that never existed. A deadlock
// counts only after several rounds have shown exactly the same waits.
//
// Owner: the head, or a simulation. Thread: the owner's. Errors: none.
#pragma once

#include <map>
#include <vector>

#include "gcs/deadlocks/deadlock.h"

namespace troupe::gcs {

class DeadlockTracker {
 public:
  static constexpr Time kConfirmationTime = 4'000;
  static constexpr Time kDefaultTimeout = 30'000;

  struct Verdicts {
    std::vector<Deadlock> to_report;
    std::vector<Deadlock> to_break;  // Each is repeated in every round until it is gone.
  };

  // A deadlock is broken `timeout` after it has been reported, or never if that is 0.
  explicit DeadlockTracker(Time timeout) : timeout_(timeout) {}

  Verdicts update(const ControlStore& core, ClusterWaits waits, Time now);  // It sets the times in `waits`.
  std::vector<const Deadlock*> reported() const;                            // Valid until the next update.
  Time timeout() const { return timeout_; }

 private:
  struct Tracked {
    Deadlock deadlock;
    Time found_at = 0;
    Time reported_at = 0;
  };

  Time timeout_;
  std::map<std::uint64_t, Tracked> tracked_;  // By fingerprint.
  std::map<std::pair<ProcessId, std::uint64_t>, Time> first_seen_;
};

}  // namespace troupe::gcs
