// Where a node is, as seen from this process. Thread: the client's. Errors: HeadFailed.
#pragma once

#include <optional>
#include <string>

#include "core/config/head_client.h"

namespace troupe::tools {

struct NodeLocation {
  std::string address;
  bool shares_loopback = false;  // Its loopback interface is that of this process.
};

// Returns nothing unless a node with this name is alive.
std::optional<NodeLocation> locate_node(HeadClient& client, const std::string& name);

}  // namespace troupe::tools
