// Where a server listens: "HOST:PORT", "[IPV6]:PORT" or "unix:/path". Port 0 asks the kernel for a free one.
#pragma once

#include <cstdint>
#include <string>

#include "core/base/error.h"
#include "core/os/fd.h"

namespace troupe {

struct Address {
  std::string host;  // empty for Unix sockets
  std::uint16_t port = 0;
  std::string path;

  bool is_unix() const { return !path.empty(); }
  // A path that starts with '@' names a socket without a file, which every account can connect to.
  bool is_abstract() const { return path.starts_with('@'); }
  std::string text() const;
};

// Errors say what a right address looks like. `default_port` stands in when none is given; 0 demands one.
Result<Address> parse_address(const std::string& text, std::uint16_t default_port = 0);

// A listening, non-blocking, close-on-exec socket; `bound` receives the address with the port the kernel
// chose. A Unix socket gets mode 0600, and a stale file left by a dead process is replaced.
Result<UniqueFd> listen_on(const Address& address, Address& bound);

// Starts a non-blocking connect; the caller waits until the socket is writable and then asks connect_result.
// A host given by name is looked up first, which may take long: the control thread asks with rpc.h.
Result<UniqueFd> start_connect(const Address& address);
// The address by which who is there reaches this machine: where its routes begin. Sends nothing. Of a Unix
// socket, and where there is no way: 127.0.0.1.
std::string host_towards(const Address& address);
// Whether the Unix socket at that path is another user's, and not for this one.
bool is_denied(const std::string& path);
// For both ends of a TCP connection: small messages leave at once, and a peer whose machine is gone without a
// word shows as the end of the connection within kSilentPeerMs; it ends with this process, whatever that
// forked.
inline constexpr int kSilentPeerMs = 30'000;
void tune_connection(int fd);
Result<void> connect_result(int fd, const Address& address);

}  // namespace troupe
