#include "actors/serve/engine/port.h"

#include <arpa/inet.h>
#include <fmt/core.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <fstream>
#include <limits>
#include <random>
#include <string>

#include "troupe/errors.h"

namespace troupe::serve {
namespace {

constexpr int kFirstEnginePort = 20'000;
constexpr int kLastEnginePort = 29'999;

// Returns the socket, or -1.
template <class Address>
int bind_socket(int family, const Address& address) {
  int socket = ::socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (socket < 0) throw_failure(system_error(errno, "cannot create a socket"));
  if (::bind(socket, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0) return socket;
  ::close(socket);
  return -1;
}

bool is_free_port(std::uint16_t port) {
  int socket = bind_socket(AF_INET, sockaddr_in{AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}});
  if (socket >= 0) ::close(socket);
  return socket >= 0;
}

// An abstract Unix socket has the same scope as a port, and is released when its process exits.
int claim_port(std::uint16_t port) {
  sockaddr_un address{AF_UNIX, {}};
  fmt::format_to(address.sun_path + 1, "troupe-engine-port-{}", port);
  return bind_socket(AF_UNIX, address);
}

// The kernel prints each 32-bit word of an address in the machine's byte order.
bool is_loopback_address(const std::string& hex) {
  auto word = [&](std::size_t index) {
    return ntohl(static_cast<std::uint32_t>(std::stoul(hex.substr(8 * index, 8), nullptr, 16)));
  };
  if (hex.size() == 8) return word(0) >> 24 == 127;
  if (word(0) != 0 || word(1) != 0) return false;
  return (word(2) == 0 && word(3) == 1) || (word(2) == 0xffff && word(3) >> 24 == 127);
}

}  // namespace

EnginePort::EnginePort() {
  constexpr int kAttempts = 1000;
  std::random_device random;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    number_ =
        static_cast<std::uint16_t>(std::uniform_int_distribution(kFirstEnginePort, kLastEnginePort)(random));
    if (is_free_port(number_)) claim_ = claim_port(number_);
    if (claim_ >= 0) return;
  }
  throw_failure(
      Error(ErrorKind::resource_exhausted,
            fmt::format("no port from {} to {} is free for an engine", kFirstEnginePort, kLastEnginePort)));
}

EnginePort::~EnginePort() { ::close(claim_); }

bool EnginePort::is_exposed() const {
  constexpr std::string_view kListening = "0A";
  const std::string suffix = fmt::format(":{:04X}", number_);
  for (const char* file : {"/proc/net/tcp", "/proc/net/tcp6"}) {
    std::ifstream table(file);
    std::string slot;
    std::string local;
    std::string remote;
    std::string state;
    while (table.ignore(std::numeric_limits<std::streamsize>::max(), '\n') >> slot >> local >> remote >>
           state) {
      if (state == kListening && local.ends_with(suffix) &&
          !is_loopback_address(local.substr(0, local.find(':'))))
        return true;
    }
  }
  return false;
}

}  // namespace troupe::serve
