#include "tools/troupe/doctor/bandwidth.h"

#include <poll.h>
#include <sys/socket.h>

#include <cerrno>
#include <chrono>
#include <stdexcept>
#include <vector>

#include "core/control/address.h"

namespace troupe::tools {
namespace {

using TrafficClock = std::chrono::steady_clock;
constexpr std::chrono::milliseconds kTrafficTime{400}, kTrafficTimeout{5000};
constexpr std::size_t kTrafficBlock = std::size_t{1} << 20;

bool becomes_ready(int socket, short event, TrafficClock::time_point end) {
  auto left = std::chrono::ceil<std::chrono::milliseconds>(end - TrafficClock::now()).count();
  pollfd waited{socket, event, 0};
  return left > 0 && ::poll(&waited, 1, static_cast<int>(left)) > 0;
}

}  // namespace

// The receiver ends the test by closing the connection.
void send_test_traffic(const std::string& host, int port) {
  Address address{host, static_cast<std::uint16_t>(port), ""};
  auto socket = start_connect(address);
  if (!socket) throw std::runtime_error(socket.error().message);
  auto end = TrafficClock::now() + kTrafficTimeout;
  if (!becomes_ready(socket->get(), POLLOUT, end)) throw std::runtime_error("the connection timed out");
  if (auto connected = connect_result(socket->get(), address); !connected)
    throw std::runtime_error(connected.error().message);
  std::vector<char> block(kTrafficBlock);
  while (becomes_ready(socket->get(), POLLOUT, end)) {
    if (::send(socket->get(), block.data(), block.size(), MSG_DONTWAIT | MSG_NOSIGNAL) < 0 && errno != EAGAIN)
      return;
  }
}

double receive_test_traffic(int listener) {
  std::vector<char> block(kTrafficBlock);
  auto deadline = TrafficClock::now() + kTrafficTimeout;
  while (becomes_ready(listener, POLLIN, deadline)) {
    UniqueFd socket(::accept4(listener, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
    // The connections of the reachability check carry no data.
    if (!socket || !becomes_ready(socket.get(), POLLIN, deadline) ||
        ::recv(socket.get(), block.data(), block.size(), 0) <= 0)
      continue;
    auto start = TrafficClock::now();
    double bytes = 0;
    while (becomes_ready(socket.get(), POLLIN, start + kTrafficTime)) {
      ssize_t count = ::recv(socket.get(), block.data(), block.size(), 0);
      if (count <= 0) break;
      bytes += static_cast<double>(count);
    }
    return bytes / std::chrono::duration<double>(TrafficClock::now() - start).count();
  }
  throw std::runtime_error("no data arrived within 5s");
}

}  // namespace troupe::tools
