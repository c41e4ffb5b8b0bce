#include "tools/client/node_location.h"

#include "core/config/host_id.h"

namespace troupe::tools {
namespace {

// A host ID ends with the mount namespace, which does not affect the network.
std::string network_of(const std::string& host) { return host.substr(0, host.rfind('-')); }

}  // namespace

std::optional<NodeLocation> locate_node(HeadClient& client, const std::string& name) {
  auto answer = client.wait(client.admin().nodesRequest().send());
  for (auto node : answer.getNodes()) {
    if (node.getAlive() && name == node.getName().cStr())
      return NodeLocation{node.getAddress(), network_of(node.getHostId()) == network_of(host_id())};
  }
  return std::nullopt;
}

}  // namespace troupe::tools
