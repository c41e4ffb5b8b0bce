#include "tools/troupe/doctor/reachability.h"

#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>
#include <stdexcept>

#include "core/base/clock.h"

namespace troupe::tools {
namespace {

constexpr std::int64_t kConnectTimeoutNs = 5'000'000'000;

using ResolvedAddress = std::unique_ptr<addrinfo, void (*)(addrinfo*)>;

ResolvedAddress resolve_tcp(const std::string& host, int port) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (int error = ::getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &found); error != 0)
    throw std::runtime_error("cannot resolve " + host + ": " + ::gai_strerror(error));
  return {found, ::freeaddrinfo};
}

UniqueFd socket_for(const addrinfo& address) {
  return UniqueFd(::socket(address.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
}

UniqueFd begin_connection(const std::string& host, int port) {
  ResolvedAddress address = resolve_tcp(host, port);
  UniqueFd socket = socket_for(*address);
  if (!socket ||
      (::connect(socket.get(), address->ai_addr, address->ai_addrlen) != 0 && errno != EINPROGRESS))
    throw std::runtime_error(std::strerror(errno));
  return socket;
}

std::string finish_connection(const UniqueFd& socket, std::int64_t deadline_ns) {
  pollfd connected{socket.get(), POLLOUT, 0};
  int ready = 0;
  do {
    ready = ::poll(&connected, 1,
                   static_cast<int>(std::max<std::int64_t>(deadline_ns - steady_ns(), 0) / 1'000'000));
  } while (ready < 0 && errno == EINTR);
  int error = ETIMEDOUT;
  socklen_t size = sizeof error;
  if (ready > 0) ::getsockopt(socket.get(), SOL_SOCKET, SO_ERROR, &error, &size);
  return error == 0 ? "" : std::strerror(error);
}

}  // namespace

int listen_on_any_port(const std::string& host, UniqueFd& listener) {
  ResolvedAddress address = resolve_tcp(host, 0);
  listener = socket_for(*address);
  sockaddr_in6 bound{};  // The port has the same offset in sockaddr_in.
  socklen_t size = sizeof bound;
  if (::bind(listener.get(), address->ai_addr, address->ai_addrlen) != 0 ||
      ::listen(listener.get(), SOMAXCONN) != 0 ||
      ::getsockname(listener.get(), reinterpret_cast<sockaddr*>(&bound), &size) != 0)
    throw std::runtime_error("cannot listen on " + host + ": " + std::strerror(errno));
  return ntohs(bound.sin6_port);
}

std::vector<std::string> connection_errors(const std::vector<std::pair<std::string, int>>& targets) {
  std::vector<std::string> errors(targets.size());
  std::vector<UniqueFd> sockets(targets.size());
  for (std::size_t i = 0; i < targets.size(); ++i) {
    try {
      sockets[i] = begin_connection(targets[i].first, targets[i].second);
    } catch (const std::runtime_error& error) {
      errors[i] = error.what();
    }
  }
  std::int64_t deadline_ns = steady_ns() + kConnectTimeoutNs;
  for (std::size_t i = 0; i < targets.size(); ++i) {
    if (sockets[i]) errors[i] = finish_connection(sockets[i], deadline_ns);
  }
  return errors;
}

}  // namespace troupe::tools
