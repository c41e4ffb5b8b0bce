// A blocking connection to the head, for commands and client libraries.
//
// Only the thread that created a client may use it. That thread can have several clients, but no ControlLoop
// of its own. Errors: HeadFailed.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include "core/base/throws_error.h"
#include "core/config/head_connection.h"
#include "core/control/kj_error.h"
#include "core/control/rpc.h"
#include "core/protocol/cluster.capnp.h"

namespace troupe {

// A failed attempt to connect to the head or to call it.
struct HeadFailed : ThrowsError {
  explicit HeadFailed(const Error& error) : ThrowsError(error) {}
  explicit HeadFailed(const kj::Exception& failure);
  const char* what() const noexcept override { return error().message.c_str(); }
  // If this is true, the call may or may not have taken effect.
  bool is_unreachable() const {
    return kind() == ErrorKind::unavailable || kind() == ErrorKind::deadline_exceeded;
  }
};

class HeadClient {
 public:
  using Deadline = std::chrono::steady_clock::time_point;
  static constexpr kj::Duration kTimeout = 30 * kj::SECONDS;

  // `head` is as in find_cluster(). Neither connecting nor a call lasts beyond the deadline.
  explicit HeadClient(const std::optional<std::string>& head, Deadline deadline = Deadline::max());
  explicit HeadClient(const ClusterLocation& cluster, Deadline deadline = Deadline::max());

  wire::Admin::Client admin() { return admin_; }
  // From now on, admin() has the rights of the claim's holder. This requires the cluster token. An empty
  // claim restores the client's own rights.
  void act_as(const std::string& claim);
  ControlLoop& loop() { return *loop_; }
  // Waits for the response to a call.
  template <class T>
  auto wait(T&& promise, kj::Duration timeout = kTimeout) {
    using Response = decltype(promise.wait(loop_->scope()));
    try {
      auto late = fail_when_late(timeout).then([]() -> Response { KJ_UNREACHABLE; });
      return kj::Promise<Response>(kj::mv(promise)).exclusiveJoin(kj::mv(late)).wait(loop_->scope());
    } catch (const kj::Exception& failure) {
      throw HeadFailed(failure);
    }
  }
  kj::Own<RpcConnection> connect(const Address& address);  // Connects to another process of the cluster.
  // Returns whether the head has closed the connection within the timeout.
  bool wait_for_end(kj::Duration timeout);

 private:
  kj::Promise<void> fail_when_late(kj::Duration timeout);

  Deadline deadline_;
  std::shared_ptr<ControlLoop> loop_;  // The clients of a thread share it.
  Token token_;
  kj::Own<RpcConnection> connection_;
  wire::Admin::Client admin_{nullptr};
  wire::Admin::Client own_admin_{nullptr};
};

}  // namespace troupe
