// The HTTP and gRPC servers of a gateway. They check API keys and answer CORS before a request is routed.
//
// Owner: the gateway. Thread: any.
#pragma once

#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "actors/serve/gateway/grpc_server.h"
#include "actors/serve/gateway/key_ring.h"
#include "actors/serve/gateway/routes.h"
#include "troupe/http.h"

namespace troupe::serve {

class Listeners {
 public:
  // Keeps trying in the background while a port is taken, because its last owner may be exiting.
  Listeners(GatewayOptions options, const Router& router);
  ~Listeners();
  Listeners(const Listeners&) = delete;
  Listeners& operator=(const Listeners&) = delete;

  KeyRing& keys() { return keys_; }
  void describe(GatewayView& view) const;  // Sets the addresses, the failure and the keys.
  // Stops accepting requests, and waits up to the limit for those in progress.
  void drain(std::chrono::milliseconds limit);

 private:
  void run();
  std::string start_servers();
  void on_http(const HttpRequest& request, HttpReply reply) const;
  bool answer_cors(const HttpRequest& request, HttpReply& reply) const;
  bool admit(Exchange& exchange) const;

  const GatewayOptions options_;
  const Router& router_;
  KeyRing keys_;
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::string failure_;
  std::uint16_t port_ = 0;  // It is 0 unless all servers are listening.
  bool ends_ = false;
  std::mutex draining_;
  std::unique_ptr<HttpServer> http_;
  std::unique_ptr<GrpcServer> grpc_;
  std::thread thread_;  // Starts the servers, and then watches the key file.
};

}  // namespace troupe::serve
