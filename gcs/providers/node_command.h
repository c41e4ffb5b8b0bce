// How engines start a node agent: `troupe node`, without the token, which comes by the environment or a file.
// Any thread.
#pragma once

#include <string>
#include <vector>

#include "gcs/autoscaler/instance.h"

namespace troupe::gcs {

// "node --name NAME --cpus 4 …"
std::vector<std::string> node_arguments(const std::string& name, const NodeType& type);

// Seconds between the engine's word that a node must end, and its end.
int notice_of(const NodeType& type);
std::string agents_notice(const NodeType& type);  // for --notice: less, since the agent must end too

}  // namespace troupe::gcs
