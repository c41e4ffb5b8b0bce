// Starts or reconfigures the gateways that `troupe serve deploy` asks for.
//
// Thread: the one of the program's Runtime. Errors: UsageError for options that contradict each other, Failed
// if a gateway does not start, and HeadFailed.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "actors/serve/controller/controller.h"
#include "core/config/head_client.h"

namespace troupe::tools {

struct GatewayRequest {
  std::string host = "127.0.0.1", key_file, certificate, certificate_key, access_log;
  std::vector<std::string> nodes, cors_origins;
  std::uint16_t port = 8000;
  std::optional<std::uint16_t> grpc_port;
  bool no_key = false;
  bool has_port = false;
  bool has_terms = false;  // An option other than the port and the keys is given.
};

// Uses the nodes that are named, or else one that has a gateway or accepts work. Returns when they listen.
void open_gateways(HeadClient& client, const Handle<serve::Controller>& all, const GatewayRequest& options);

}  // namespace troupe::tools
