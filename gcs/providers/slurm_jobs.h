// The sbatch command and the batch script that start a node. These functions are pure.
#pragma once

#include <string>
#include <vector>

#include "gcs/autoscaler/instance.h"

namespace troupe::gcs {

struct SlurmNode {
  std::string name, prefix;
  std::string executable;  // The path of the `troupe` command on the node.
  std::string home;        // A shared directory with the token and the head's address.
  std::string host;        // for `troupe node --host`
};

// These return the `sbatch` command without the script, and the script.
std::vector<std::string> sbatch_command(const SlurmNode& node, const NodeType& type);
std::string batch_script(const SlurmNode& node, const NodeType& type);

}  // namespace troupe::gcs
