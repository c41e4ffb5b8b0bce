// The interface of the optional module troupe-grpc.so (tools/backends/grpc). Only a gateway that serves gRPC
// loads it, so other processes do not depend on gRPC's libraries.
//
// Owner: the gateway. Thread: any.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "actors/serve/gateway/exchange.h"

namespace troupe::serve {

struct GrpcOptions {
  std::string host;
  std::uint16_t port = 0;
  std::string certificate;  // As in HttpOptions.
  std::string certificate_key;
};

class GrpcServer {
 public:
  GrpcServer() = default;
  virtual ~GrpcServer() = default;
  GrpcServer(const GrpcServer&) = delete;
  GrpcServer& operator=(const GrpcServer&) = delete;

  // Refuses new calls, and cancels those that have not finished within the limit.
  virtual void drain(std::chrono::milliseconds limit) = 0;
};

// The module exports this function. Its name changes with this interface and with Exchange. It returns null
// if it cannot listen.
inline constexpr const char* kStartGrpcName = "troupe_start_grpc_2";
using StartGrpc = GrpcServer*(const GrpcOptions& options, const OnExchange& on_exchange);

// Loads the module. Returns null and sets `failure` if it is missing or cannot listen.
std::unique_ptr<GrpcServer> start_grpc_server(const GrpcOptions& options, const OnExchange& on_exchange,
                                              std::string& failure);

}  // namespace troupe::serve
