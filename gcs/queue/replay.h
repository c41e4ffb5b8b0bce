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
  Time notice = 0;  // a job keeps its places so long when it makes room, and loses no work
  TopologyLevels levels = default_topology_levels();
  bool ignores_topology =
      false;               // The scheduler treats all nodes alike, and the levels serve only for counting.
  Time topology_wait = 0;  // Jobs prefer the narrowest level, and wait this long for it.
};

struct ReplayedJob {
  Time submitted = 0;
  Time started = 0;  // for the first time
  Time ended = -1;   // never: the cluster, or its queue, cannot hold it
  int preempted = 0;
  std::string reason;  // of one that never ended
};

struct Load {  // from a moment on
  Time at = 0;
  double used = 0;  // GPUs; in a cluster without any, CPUs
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

  Time makespan() const;               // from the first submission to the last end
  double average() const;              // milliseconds from submission to end
  Time percentile(double part) const;  // of the same; 0 to 1
  double utilisation() const;          // of the capacity over the makespan; 0 to 1
};

Replay replay(const std::vector<TraceJob>& trace, const ReplaySettings& settings);

}  // namespace troupe::gcs
