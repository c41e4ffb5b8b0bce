#include "runtime/process/link_listener.h"

#include <fmt/core.h>
#include <unistd.h>

#include "core/auth/claim.h"
#include "core/control/address.h"

namespace troupe {

Result<Endpoint> LinkListener::listen(const WorkerStart& start) {
  Endpoint place;
  place.process = {start.process};
  place.node = {start.node};
  place.host_id = start.host_id;
  place.pid = ::getpid();
  auto on_peer = [this](kj::Own<SocketStream> stream) {
    loop_.spawn("accepting a link", serve_link(
                                        loop_, kj::mv(stream), self_,
                                        [this](std::uint16_t lane) {
                                          return lane < lanes_.size() ? lanes_[lane]->doorbell() : -1;
                                        },
                                        on_link_));
  };
  Address address, bound;
  address.path = start.socket_dir + "/w" + std::to_string(start.process);
  if (address.is_abstract()) {
    // Any account could take a predictable name first.
    auto random = Token::random();
    if (!random) return random.error();
    address.path += "-" + random->hex().substr(0, 16);
  }
  // The head gives this process's key to the callers who may use it.
  auto admits = [process = start.process](const std::string& claim) {
    return claim == Claim::of_link(process, false).text() || claim == Claim::of_link(process, true).text();
  };
  auto socket = listen_on(address, bound);
  if (!socket) {
    return Error(socket.error().kind,
                 fmt::format("this worker cannot accept links: {}", socket.error().message));
  }
  place.unix_path = bound.path;
  unix_ = std::make_unique<Acceptor>(loop_, std::move(*socket), token_, on_peer, admits);
  if (start.tcp_host.empty()) return place;
  Address tcp;
  tcp.host = start.tcp_host;
  auto listening = listen_on(tcp, bound);
  if (!listening) {
    return Error(listening.error().kind, fmt::format("this worker cannot accept links from other hosts: {}",
                                                     listening.error().message));
  }
  place.tcp_host = bound.host;
  place.tcp_port = bound.port;
  tcp_ = std::make_unique<Acceptor>(loop_, std::move(*listening), token_, on_peer, admits);
  return place;
}

}  // namespace troupe
