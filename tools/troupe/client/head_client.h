// A command's connection to the head, used one call after the other.
//
// Owner: the command. Thread: main. Failures are thrown as HeadFailed.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "core/config/head_connection.h"
#include "core/control/kj_error.h"
#include "core/control/rpc.h"
#include "core/protocol/cluster.capnp.h"
#include "tools/troupe/command.h"

namespace troupe::tools {

// A failed attempt to connect to the head or to call it.
struct HeadFailed : Failed {
  explicit HeadFailed(const Error& error) : Failed(error), kind(error.kind) {}
  explicit HeadFailed(const kj::Exception& failure) : HeadFailed(error_of(failure)) {
    is_unimplemented = failure.getType() == kj::Exception::Type::UNIMPLEMENTED;
  }
  // If this is true, the call may or may not have taken effect.
  bool is_unreachable() const {
    return kind == ErrorKind::unavailable || kind == ErrorKind::deadline_exceeded;
  }

  ErrorKind kind;
  bool is_unimplemented = false;  // The head is of an older release.
};

class HeadClient {
 public:
  explicit HeadClient(const std::optional<std::string>& head);

  wire::Admin::Client admin() { return admin_; }
  // From now on, admin() has the rights of the claim's holder. This requires the cluster token. An empty
  // claim restores the client's own rights.
  void act_as(const std::string& claim);
  ControlLoop& loop() { return loop_; }
  // Waits for a call's answer, 30 s at most.
  template <class T>
  auto wait(T&& promise) {
    try {
      auto late =
          loop_.timer().afterDelay(30 * kj::SECONDS).then([]() -> decltype(promise.wait(loop_.scope())) {
            kj::throwFatalException(
                kj_exception(Error(ErrorKind::deadline_exceeded, "the head did not respond within 30s")));
          });
      return kj::Promise<decltype(promise.wait(loop_.scope()))>(kj::mv(promise))
          .exclusiveJoin(kj::mv(late))
          .wait(loop_.scope());
    } catch (const kj::Exception& failure) {
      throw HeadFailed(failure);
    }
  }
  kj::Own<RpcConnection> connect(const Address& address);  // to another process of the cluster
  // True when the head closed the connection within that time.
  bool wait_for_end(kj::Duration patience);

 private:
  ControlLoop loop_;
  std::optional<Token> token_;
  kj::Own<RpcConnection> connection_;
  wire::Admin::Client admin_{nullptr};
  wire::Admin::Client own_admin_{nullptr};
};

// Adds --head to a command.
void add_head_option(App& app, std::optional<std::string>& head);

}  // namespace troupe::tools
