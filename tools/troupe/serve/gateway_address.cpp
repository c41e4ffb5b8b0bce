#include "tools/troupe/serve/gateway_address.h"

#include "actors/serve/gateway/listening.h"
#include "core/control/address.h"
#include "tools/client/node_location.h"

namespace troupe::tools {

std::uint16_t port_of(const std::string& address) {
  return static_cast<std::uint16_t>(std::stoi(address.substr(address.rfind(':') + 1)));
}

GatewayAddress address_from_here(HeadClient& client, const serve::GatewayStatus& gateway) {
  GatewayAddress out{gateway.address, gateway.grpc_address};
  std::optional<NodeLocation> node = out.http.empty() ? std::nullopt : locate_node(client, gateway.node);
  if (!node) return out;
  std::string scheme = out.http.substr(0, out.http.find("//") + 2);
  std::string host = out.http.substr(scheme.size(), out.http.rfind(':') - scheme.size());
  if (serve::is_wildcard(host)) {
    host = node->address;
    out.http = scheme + Address{host, port_of(out.http), ""}.text();
    if (!out.grpc.empty()) out.grpc = Address{host, port_of(out.grpc), ""}.text();
  }
  out.is_reachable = node->shares_loopback || !serve::is_loopback(host);
  return out;
}

}  // namespace troupe::tools
