#include "core/os/port.h"

#include <fmt/core.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <chrono>
#include <cstddef>

namespace troupe {
namespace {

constexpr unsigned kFirstPort = 20'000, kPortCount = 9'000;

// An abstract socket is a lock that has the same scope as a port, the network namespace, and ends with its
// process.
UniqueFd lock_port(unsigned port) {
  UniqueFd socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  std::size_t size =
      fmt::format("troupe-port-{}", port).copy(address.sun_path + 1, sizeof address.sun_path - 1);
  auto length = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + size);
  if (socket && ::bind(socket.get(), reinterpret_cast<sockaddr*>(&address), length) != 0) socket.reset();
  return socket;
}

}  // namespace

Result<PortClaim> claim_free_port() {
  auto start = static_cast<std::uint64_t>(std::chrono::steady_clock::now().time_since_epoch().count());
  for (unsigned i = 0; i < kPortCount; ++i) {
    auto number = static_cast<std::uint16_t>(kFirstPort + (start + i) % kPortCount);
    UniqueFd lock = lock_port(number);
    if (lock && is_port_free(number)) return PortClaim{number, std::move(lock)};
  }
  return Error(ErrorKind::unavailable,
               fmt::format("no TCP port from {} to {} is free", kFirstPort, kFirstPort + kPortCount - 1));
}

bool is_port_free(std::uint16_t port) {
  UniqueFd socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  return socket && ::bind(socket.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0;
}

}  // namespace troupe
