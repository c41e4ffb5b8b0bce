// The states of a batch job, and the reasons for them. The numbers are those of core/protocol/jobs.capnp, so
// enumerators are only ever appended.
#pragma once

#include <cstdint>

namespace troupe {

enum class JobLaunch : std::uint8_t {
  once,  // The command runs in the first bundle. Bundles may share a node.
  node,  // The command runs once on each of several distinct nodes.
  gpu    // The command runs once for each GPU, or once on each node if the job has no GPUs.
};

enum class JobState : std::uint8_t { waiting, running, stopping, succeeded, failed, stopped };

enum class WaitReason : std::uint8_t {
  none,  // The job is not waiting.
  held,
  dependency,
  array_limit,
  retry_delay,
  resources,       // Other work has them, or is ahead in the queue.
  queue_limit,     // Its queue is using all that it may use.
  new_nodes,       // No node has joined yet, or the autoscaler has to add one.
  unusable_nodes,  // The nodes that are large enough are out of service, too old or about to expire.
  infeasible,      // Neither the nodes nor the autoscaler's node types can ever fit it.
  begin_time
};

// Why an attempt has ended.
enum class AttemptCause : std::uint8_t {
  none,    // It is still running.
  exited,  // The command exited, was killed by another process, or could not be executed.
  time_limit,
  out_of_memory,
  node_lost,
  stopped,
  not_started,  // The node was shutting down or faulty.
  killed,
  preempted,
  drained,
  overran,  // It was backfilled, exceeded its estimate, and gave way.
  requeued
};

// These return the names that `troupe job status --json` prints, or "unknown".
const char* name_of(JobLaunch launch);
const char* name_of(JobState state);
const char* name_of(WaitReason reason);
const char* name_of(AttemptCause cause);

}  // namespace troupe
