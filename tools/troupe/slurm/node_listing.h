// The cluster's nodes and queues in Slurm's terms, in which a queue is a partition.
//
// Thread: the session's. Errors: HeadFailed.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "actors/jobs/session.h"

namespace troupe::tools::slurm_commands {

// In the order in which sinfo lists them.
enum class NodeState : std::uint8_t { down, draining, drained, mixed, allocated, idle };
std::string long_name(NodeState state);
std::string short_name(NodeState state);

struct SlurmNode {
  std::string name, address, reason;
  NodeState state = NodeState::idle;
  std::int64_t cpus = 0, used_cpus = 0, gpus = 0, used_gpus = 0;
  std::int64_t memory = 0, used_memory = 0;  // In MiB.
  std::string features = {};                 // Its labels, which --constraint selects.
};

struct Partition {
  std::string name;
  bool is_default = false;
  std::int64_t max_time = 0, default_time = 0;  // Milliseconds, or 0.
  std::vector<SlurmNode> nodes = {};
};

struct SlurmCluster {
  std::vector<SlurmNode> nodes;  // Sorted by name, as those of a partition are.
  std::vector<Partition> partitions;
};
SlurmCluster describe_cluster(jobs::JobSession& session);

std::string hostlist_of(const std::vector<SlurmNode>& nodes);

}  // namespace troupe::tools::slurm_commands
