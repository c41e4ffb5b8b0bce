// A gateway's addresses as a client on this machine sees them. Thread: the client's. Errors: HeadFailed.
#pragma once

#include <string>

#include "actors/serve/controller/controller.h"
#include "core/config/head_client.h"

namespace troupe::tools {

struct GatewayAddress {
  std::string http, grpc;    // The node's address replaces a wildcard such as 0.0.0.0.
  bool is_reachable = true;  // It is false for the loopback interface of another machine.
};

GatewayAddress address_from_here(HeadClient& client, const serve::GatewayStatus& gateway);

// Returns the port of an address such as "http://127.0.0.1:8000".
std::uint16_t port_of(const std::string& address);

}  // namespace troupe::tools
