// Runs a trace of jobs through the scheduler in simulated time. Pure; any thread.
#pragma once

#include <string>
#include <vector>

#include "gcs/queue/scheduler.h"
#include "gcs/queue/trace.h"

namespace troupe::gcs {

struct ReplaySettings {
  Policy policy = Policy::fair;
  QueueTree queues;
  std::vector<Resources> nodes;
  Time notice = 0;  // The grace period of a preempted job, which loses no work.
  TopologyLevels levels = default_topology_levels();
  bool ignores_topology =
      false;               // The scheduler treats all nodes alike, and the levels serve only for counting.
  Time topology_wait = 0;  // Jobs prefer the narrowest level, and wait this long for it.
};

struct ReplayedJob {
  Time submitted = 0;
  Time started = 0;  // The first start.
  Time ended = -1;   // It is -1 if the job never fits into the cluster or its queue.
  int preempted = 0;
  std::string reason;  // Why the job never finished.
};

struct Load {  // The load from a point in time until the next entry.
  Time at = 0;
  double used = 0;  // GPUs, or CPUs if the cluster has no GPUs.
  std::size_t waiting = 0;
};

struct Replay {
  std::vector<ReplayedJob> jobs;  // as in the trace
  std::vector<Load> load;
  double capacity = 0;  // in the unit of Load::used
  std::size_t preemptions = 0;
  // The starts of jobs on several nodes, and those of them that span more domains of the narrowest level than
  // they would on an idle cluster. Both are 0 if no node has a label of that level.
  std::size_t multi_node_starts = 0, split_starts = 0;

  Time makespan() const;               // From the first submission to the last completion.
  double average() const;              // The mean milliseconds from submission to completion.
  Time percentile(double part) const;  // A percentile of that time. `part` is from 0 to 1.
  double utilization() const;          // The used fraction of the capacity over the makespan.
};

Replay replay(const std::vector<TraceJob>& trace, const ReplaySettings& settings);

}  // namespace troupe::gcs
