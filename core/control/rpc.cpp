#include "core/control/rpc.h"

#include <fmt/core.h>
#include <asio/ip/tcp.hpp>
#include <vector>

#include "core/control/connect_to_any.h"
#include "core/control/kj_error.h"
#include "core/control/periods.h"

namespace troupe {

namespace {

// A connection fails when its peer disconnects or is revoked, which needs no report.
struct IgnoreConnectionFailures final : kj::TaskSet::ErrorHandler {
  void taskFailed(kj::Exception&&) override {}
};

}  // namespace

RpcListener::RpcListener(ControlLoop& loop, UniqueFd listening, Token token,
                         capnp::Capability::Client bootstrap)
    : RpcListener(
          loop, std::move(listening), std::move(token),
          [client = std::make_shared<capnp::Capability::Client>(kj::mv(bootstrap))](const PeerIdentity&) {
            return *client;
          },
          nullptr) {}

RpcListener::RpcListener(ControlLoop& loop, UniqueFd listening, Token token, Bootstrap bootstrap,
                         ClaimCheck admits)
    : loop_(loop),
      bootstrap_(std::move(bootstrap)),
      admits_(std::move(admits)),
      on_failure_(kj::heap<IgnoreConnectionFailures>()),
      connections_(*on_failure_),
      acceptor_(
          loop, std::move(listening), std::move(token),
          [this](kj::Own<SocketStream> stream) { serve(kj::mv(stream)); }, admits_) {
  if (admits_) connections_.add(drop_revoked_peers());
}

void RpcListener::serve(kj::Own<SocketStream> stream) {
  PeerIdentity peer = stream->peer();
  auto connection = kj::heap<RpcConnection>(kj::mv(stream), bootstrap_(peer), true);
  auto ended = connection->on_disconnect();
  ended = ended.attach(kj::mv(connection));
  if (peer.claim.empty()) return connections_.add(kj::mv(ended));
  auto entry = peers_.emplace(peers_.end());
  entry->first = peer.claim;
  connections_.add(
      entry->second.wrap(kj::mv(ended)).attach(kj::defer([this, entry] { peers_.erase(entry); })));
}

kj::Promise<void> RpcListener::drop_revoked_peers() {
  return after_period(loop_.timer(), 1 * kj::SECONDS).then([this] {
    for (auto& [claim, canceler] : peers_) {
      if (!admits_(claim)) canceler.cancel("the token is no longer valid");
    }
    return drop_revoked_peers();
  });
}

RpcConnection::RpcConnection(kj::Own<SocketStream> stream, capnp::Capability::Client bootstrap,
                             bool server_side)
    : RpcConnection(kj::Own<kj::AsyncIoStream>(kj::mv(stream)), kj::mv(bootstrap), server_side) {
  auto& socket = static_cast<SocketStream&>(*stream_);
  socket.read_ahead();
  peer_ = socket.peer();
}

RpcConnection::RpcConnection(kj::Own<kj::AsyncIoStream> stream, capnp::Capability::Client bootstrap,
                             bool server_side)
    : stream_(kj::mv(stream)),
      client_(*stream_, kj::mv(bootstrap),
              server_side ? capnp::rpc::twoparty::Side::SERVER : capnp::rpc::twoparty::Side::CLIENT) {}

capnp::Capability::Client RpcConnection::bootstrap() {
  KJ_IF_MAYBE (known, bootstrap_) return *known;
  return bootstrap_.emplace(client_.bootstrap());
}

namespace {

using Addresses = std::vector<Address>;

// With the host's numbers. A name server may take long to answer: it is asked in a thread of Asio's.
kj::Promise<Addresses> look_up(ControlLoop& loop, const Address& address) {
  std::error_code is_name;
  if (!address.is_unix()) asio::ip::make_address(address.host, is_name);
  if (!is_name) return Addresses{address};
  auto paf = kj::newPromiseAndFulfiller<Addresses>();
  auto answer = std::make_shared<kj::Own<kj::PromiseFulfiller<Addresses>>>(kj::mv(paf.fulfiller));
  auto resolver = kj::heap<asio::ip::tcp::resolver>(loop.io());  // goes with the promise, and cancels
  resolver->async_resolve(
      address.host, "",
      [answer, address](const std::error_code& bad, asio::ip::tcp::resolver::results_type found) {
        if (bad || found.empty()) {
          bool may_pass = bad == asio::error::host_not_found_try_again;
          return (*answer)->reject(
              kj_exception(Error(may_pass ? ErrorKind::unavailable : ErrorKind::invalid_argument,
                                 "cannot resolve host '" + address.host + "': " + bad.message())));
        }
        Addresses known;
        for (const auto& one : found) {
          known.push_back(address);
          known.back().host = one.endpoint().address().to_string();
        }
        (*answer)->fulfill(kj::mv(known));
      });
  return paf.promise.attach(kj::mv(resolver));
}

kj::Promise<kj::Own<SocketStream>> connect_to(ControlLoop& loop, const Address& address, const Token& token,
                                              ServerKind server) {
  auto started = start_connect(address);
  if (!started) return kj_exception(started.error());
  auto stream = kj::heap<SocketStream>(loop, std::move(*started));
  int fd = stream->descriptor();
  auto connected = stream->when_connected();
  auto proved = connected.then([fd, address, token, server, &stream = *stream]() -> kj::Promise<void> {
    auto result = connect_result(fd, address);
    if (!result) return kj_exception(result.error());
    auto handshake = Handshake::as_client(fd, token, server);
    if (!handshake) return kj_exception(handshake.error());
    return stream.authenticate(std::move(*handshake));
  });
  return proved.then([stream = kj::mv(stream)]() mutable { return kj::mv(stream); });
}

}  // namespace

kj::Promise<kj::Own<SocketStream>> connect_to_any(ControlLoop& loop, std::vector<Address> addresses,
                                                  const Token& token, ServerKind server) {
  Address first = addresses.front();
  auto attempt = connect_to(loop, first, token, server);
  addresses.erase(addresses.begin());
  if (addresses.empty()) return attempt;
  return attempt.catch_([&loop, token, server, rest = std::move(addresses)](
                            kj::Exception&& failure) -> kj::Promise<kj::Own<SocketStream>> {
    if (error_of(failure).kind != ErrorKind::unavailable) return kj::mv(failure);
    return connect_to_any(loop, rest, token, server);
  });
}

kj::Promise<kj::Own<SocketStream>> connect_authenticated(ControlLoop& loop, const Address& address,
                                                         const Token& token, ServerKind server) {
  auto connected = look_up(loop, address).then([&loop, token, server](Addresses known) {
    return connect_to_any(loop, std::move(known), token, server);
  });
  auto late = loop.timer()
                  .afterDelay((kConnectMs + kProofMs) * kj::MILLISECONDS)
                  .then([address]() -> kj::Promise<kj::Own<SocketStream>> {
                    return kj_exception(Error(ErrorKind::unavailable,
                                              fmt::format("{} did not respond in time", address.text())));
                  });
  return connected.exclusiveJoin(kj::mv(late));
}

kj::Promise<kj::Own<RpcConnection>> rpc_connect(ControlLoop& loop, const Address& address, const Token& token,
                                                capnp::Capability::Client bootstrap) {
  return connect_authenticated(loop, address, token)
      .then([bootstrap = kj::mv(bootstrap)](kj::Own<SocketStream> stream) mutable {
        return kj::heap<RpcConnection>(kj::mv(stream), kj::mv(bootstrap));
      });
}

}  // namespace troupe
