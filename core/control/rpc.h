// Cap'n Proto RPC over authenticated streams.
//
// Owner: the process. Thread: the control thread. Lifetime: objects are made after the ControlLoop and
// destroyed before it. A connection's end shows as on_disconnect() and as DISCONNECTED failures of its calls;
// servers see it as the destruction of the capabilities the peer held.
#pragma once

#include <capnp/rpc-twoparty.h>

#include <list>
#include <string>

#include "core/control/acceptor.h"
#include "core/control/address.h"

namespace troupe {

// One connection to a server, or one side of an inherited socket pair.
class RpcConnection {
 public:
  // `bootstrap` is what this side offers to the other. Of the two sides of a socket pair one is the server.
  explicit RpcConnection(kj::Own<SocketStream> stream, capnp::Capability::Client bootstrap = nullptr,
                         bool server_side = false);
  // Over any stream.
  RpcConnection(kj::Own<kj::AsyncIoStream> stream, capnp::Capability::Client bootstrap, bool server_side);
  // Asked for once: on a connection that has ended meanwhile Cap'n Proto could not ask again, while the calls
  // of what it gave fail as they should.
  capnp::Capability::Client bootstrap();
  kj::Promise<void> on_disconnect() { return client_.onDisconnect(); }
  const PeerIdentity& peer() const { return peer_; }

 private:
  PeerIdentity peer_;
  kj::Own<kj::AsyncIoStream> stream_;
  capnp::TwoPartyClient client_;
  kj::Maybe<capnp::Capability::Client> bootstrap_;
};

// Serves RPC to every peer that proves a token.
class RpcListener {
 public:
  using Bootstrap = std::function<capnp::Capability::Client(const PeerIdentity&)>;

  RpcListener(ControlLoop& loop, UniqueFd listening, Token token, capnp::Capability::Client bootstrap);
  // Also serves the derived tokens that `admits` accepts, and disconnects them within a second when it no
  // longer does.
  RpcListener(ControlLoop& loop, UniqueFd listening, Token token, Bootstrap bootstrap, ClaimCheck admits);

 private:
  void serve(kj::Own<SocketStream> stream);
  kj::Promise<void> drop_revoked_peers();

  ControlLoop& loop_;
  Bootstrap bootstrap_;
  ClaimCheck admits_;
  std::list<std::pair<std::string, kj::Canceler>> peers_;  // Those with a derived token.
  kj::Own<kj::TaskSet::ErrorHandler> on_failure_;
  kj::TaskSet connections_;
  Acceptor acceptor_;
};

// Connects and proves; rejected with an Error (kj_error.h) of kind unavailable, unauthenticated or
// invalid_argument.
kj::Promise<kj::Own<SocketStream>> connect_authenticated(ControlLoop& loop, const Address& address,
                                                         const Token& token,
                                                         ServerKind server = ServerKind::daemon);
kj::Promise<kj::Own<RpcConnection>> rpc_connect(ControlLoop& loop, const Address& address, const Token& token,
                                                capnp::Capability::Client bootstrap = nullptr);

}  // namespace troupe
