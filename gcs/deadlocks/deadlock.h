// Finds the work that waits for itself, through calls or through resources, so that no order of scheduling
// lets it continue (docs/design/deadlocks.md). It is pure.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "core/cluster/waits.h"
#include "gcs/control_store/control_store.h"

namespace troupe::gcs {

// The command of a batch job, or with `worker`, the command that this worker of a program runs.
struct JobWaiter {
  JobId job;
  ProcessId worker = {};
  auto operator<=>(const JobWaiter&) const = default;  // NOLINT(modernize-use-nullptr): a false positive
};

struct ClusterWaits {
  Time now = 0;
  std::map<ProcessId, WaitReport> processes;  // A process without a report counts as active.
  std::map<JobWaiter, std::set<JobId>> awaited_jobs;
  // When each request was first reported. It ranks those for which the head has no record.
  std::map<std::pair<ProcessId, std::uint64_t>, Time> first_seen;
};

struct Deadlock {
  struct Step {
    JobId job;             // The subject belongs to it.
    std::string subject;   // For example, "actor 2.3 (Learner)".
    std::string relation;  // To the next subject, for example "waits for".
  };
  // It is either a waiting batch job, or the request with that key in that process.
  struct Request {
    JobId job;
    ProcessId process;
    std::uint64_t key = 0;
  };

  std::vector<Step> cycle;  // It begins with whatever has made the youngest request.
  Request youngest;
  std::map<JobId, std::string> jobs;  // All programs and batch jobs that take part, with their names.
  bool times_out = false;             // One of the waits will end by itself.
  std::uint64_t fingerprint = 0;      // It changes when any of their waits does.

  // The subjects of the jobs that `is_visible` rejects remain anonymous.
  std::string describe(const std::function<bool(JobId)>& is_visible) const;
};

std::vector<Deadlock> find_deadlocks(const ControlStore& core, const ClusterWaits& waits);

}  // namespace troupe::gcs
