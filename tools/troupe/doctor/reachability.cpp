#include "tools/troupe/doctor/reachability.h"

#include <poll.h>

#include <algorithm>
#include <cerrno>
#include <stdexcept>

#include "core/base/clock.h"
#include "core/control/address.h"

namespace troupe::tools {
namespace {

constexpr std::int64_t kConnectTimeoutNs = 5'000'000'000;

Address tcp_address(const std::string& host, int port) {
  Address address;
  address.host = host;
  address.port = static_cast<std::uint16_t>(port);
  return address;
}

std::string finish_connection(const UniqueFd& socket, const Address& address, std::int64_t deadline_ns) {
  pollfd connected{socket.get(), POLLOUT, 0};
  int ready = 0;
  do {
    ready = ::poll(&connected, 1,
                   static_cast<int>(std::max<std::int64_t>(deadline_ns - steady_ns(), 0) / 1'000'000));
  } while (ready < 0 && errno == EINTR);
  if (ready <= 0) return "the connection timed out";
  auto result = connect_result(socket.get(), address);
  return result ? "" : result.error().message;
}

}  // namespace

int listen_on_any_port(const std::string& host, UniqueFd& listener) {
  Address bound;
  auto socket = listen_on(tcp_address(host, 0), bound);
  if (!socket) throw std::runtime_error(socket.error().message);
  listener = std::move(*socket);
  return bound.port;
}

std::vector<std::string> connection_errors(const std::vector<std::pair<std::string, int>>& targets) {
  std::vector<Result<UniqueFd>> sockets;
  sockets.reserve(targets.size());
  for (const auto& [host, port] : targets) sockets.push_back(start_connect(tcp_address(host, port)));
  std::int64_t deadline_ns = steady_ns() + kConnectTimeoutNs;
  std::vector<std::string> errors(targets.size());
  for (std::size_t i = 0; i < targets.size(); ++i) {
    Address address = tcp_address(targets[i].first, targets[i].second);
    errors[i] =
        sockets[i] ? finish_connection(*sockets[i], address, deadline_ns) : sockets[i].error().message;
  }
  return errors;
}

}  // namespace troupe::tools
