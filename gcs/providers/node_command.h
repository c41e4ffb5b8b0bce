// Builds the `troupe node` command with which providers start a node agent. The token is passed separately,
// in the environment or a file. Thread-safe.
#pragma once

#include <string>
#include <vector>

#include "gcs/autoscaler/instance.h"

namespace troupe::gcs {

// "node --name NAME --cpus 4 …"
std::vector<std::string> node_arguments(const std::string& name, const NodeType& type);

// Returns the grace period in seconds between the provider's termination signal and the kill.
int notice_of(const NodeType& type);
std::string agent_grace_period(
    const NodeType& type);  // For --grace-period. It leaves the agent time to exit.

}  // namespace troupe::gcs
