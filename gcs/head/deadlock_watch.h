// Asks all processes what they are waiting for, and carries out the verdicts of the DeadlockTracker.
//
// Owner: HeadState. Thread: the control thread. Nothing here is stored, so the next head starts again.
#pragma once

#include <kj/async.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "gcs/deadlocks/deadlock_tracker.h"
#include "gcs/observer/visibility.h"

namespace troupe::gcs {

class HeadState;

class DeadlockWatch {
 public:
  DeadlockWatch(HeadState& head, Time timeout) : head_(head), tracker_(timeout) {}

  kj::Promise<void> run();  // It continues until the promise is dropped.
  // The wait counts for a little longer than `duration`.
  void note_job_wait(JobWaiter waiter, const std::vector<JobId>& awaited, Time duration);

  std::vector<std::string> warnings(const Visibility& visibility) const;
  std::string warning_for(JobId job) const;  // It is empty unless that job is in a deadlock.

 private:
  kj::Promise<void> ask(std::vector<ProcessId> processes, const std::shared_ptr<ClusterWaits>& waits);
  void decide(ClusterWaits waits);
  void report(const Deadlock& deadlock);
  void fail_youngest_request(const Deadlock& deadlock);
  std::string describe_for(JobId reader, const Deadlock& deadlock) const;
  std::string as_warning(const Deadlock& deadlock, const std::string& cycle) const;

  HeadState& head_;
  DeadlockTracker tracker_;
  std::map<std::pair<JobWaiter, JobId>, Time> job_waits_;  // Until when each waiter waits for each job.
  std::set<ProcessId> unanswered_;                         // They are not asked again meanwhile.
};

}  // namespace troupe::gcs
