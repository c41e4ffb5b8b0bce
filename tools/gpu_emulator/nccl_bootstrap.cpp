#include "tools/gpu_emulator/nccl_bootstrap.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <functional>
#include <memory>
#include <thread>

#include "tools/gpu_emulator/machine.h"

namespace gpu_emulator {
namespace {

using ShouldStop = std::function<bool()>;

struct RootAddress {
  std::uint64_t id;
  sockaddr_in address;
};

struct Registration {
  std::uint64_t id, host, named_host;
  sockaddr_in address;
  int rank, size, card, padding;
};

std::string text_of(const sockaddr_in& address) {
  std::array<char, INET_ADDRSTRLEN> text{};
  return ::inet_ntop(AF_INET, &address.sin_addr, text.data(), text.size());
}

// NCCL's user guide, "Environment Variables": variables can also be set in ~/.nccl.conf.
std::string configured_interface() {
  const std::string assignment = "NCCL_SOCKET_IFNAME=";
  if (const char* variable = std::getenv("NCCL_SOCKET_IFNAME")) return variable;
  const char* home = std::getenv("HOME");
  std::ifstream file(std::string(home != nullptr ? home : "") + "/.nccl.conf");
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with(assignment)) return line.substr(assignment.size());
  }
  return "";
}

// NCCL's src/misc/socket.cc, ncclFindInterfaces: NCCL_SOCKET_IFNAME is a prefix, or an exact name after "=".
// Without it, "ib" interfaces come first, and "docker" and "lo" come last.
sockaddr_in own_address() {
  auto priority = [wanted = configured_interface()](const std::string& name) {
    if (wanted.starts_with('=')) return name == wanted.substr(1) ? 1 : 0;
    if (!wanted.empty()) return name.starts_with(wanted) ? 1 : 0;
    if (name.starts_with("ib")) return 4;
    if (name.starts_with("docker")) return 2;
    return name.starts_with("lo") ? 1 : 3;
  };
  ifaddrs* interfaces = nullptr;
  ::getifaddrs(&interfaces);
  std::unique_ptr<ifaddrs, void (*)(ifaddrs*)> owner(interfaces, ::freeifaddrs);
  sockaddr_in best{};
  int best_priority = 0;
  for (const ifaddrs* entry = interfaces; entry != nullptr; entry = entry->ifa_next) {
    if (entry->ifa_addr == nullptr || entry->ifa_addr->sa_family != AF_INET) continue;
    if (priority(entry->ifa_name) <= best_priority) continue;
    best_priority = priority(entry->ifa_name);
    std::memcpy(&best, entry->ifa_addr, sizeof best);
  }
  if (best_priority == 0) throw NcclFailure(ncclInvalidUsage, "Bootstrap : no socket interface found");
  return best;
}

Socket open_socket() { return Socket(::socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)); }

Socket without_delay(Socket socket) {
  int on = 1;
  ::setsockopt(socket.fd(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  return socket;
}

Socket listen_at(sockaddr_in& address) {
  Socket socket = open_socket();
  socklen_t size = sizeof address;
  auto* generic = reinterpret_cast<sockaddr*>(&address);
  if (::bind(socket.fd(), generic, size) != 0 || ::listen(socket.fd(), SOMAXCONN) != 0 ||
      ::getsockname(socket.fd(), generic, &size) != 0)
    throw NcclFailure(ncclSystemError, "cannot listen at " + text_of(address));
  return socket;
}

void wait_for(const Socket& socket, short events, const ShouldStop& should_stop) {
  for (pollfd wanted{socket.fd(), events, 0}; ::poll(&wanted, 1, 10) <= 0;) {
    if (should_stop()) throw NcclFailure(ncclInternalError, "the bootstrap was aborted");
  }
}

Socket accept_from(const Socket& listener, const ShouldStop& should_stop) {
  wait_for(listener, POLLIN, should_stop);
  return without_delay(Socket(::accept4(listener.fd(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC)));
}

Socket connect_to(const sockaddr_in& address, const ShouldStop& should_stop) {
  Socket socket = open_socket();
  int error =
      ::connect(socket.fd(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 ? 0 : errno;
  if (error == EINPROGRESS) {
    wait_for(socket, POLLOUT, should_stop);
    socklen_t size = sizeof error;
    ::getsockopt(socket.fd(), SOL_SOCKET, SO_ERROR, &error, &size);
  }
  if (error != 0)
    throw NcclFailure(ncclSystemError,
                      "Connect to " + text_of(address) + " failed : " + std::strerror(error));
  return without_delay(std::move(socket));
}

// The messages are far smaller than a socket's buffer.
void write_all(const Socket& socket, const void* data, std::size_t size) {
  if (::send(socket.fd(), data, size, MSG_NOSIGNAL) != static_cast<ssize_t>(size))
    throw NcclFailure(ncclRemoteError, "a rank closed its connection during the bootstrap");
}

void read_all(const Socket& socket, void* data, std::size_t size, const ShouldStop& should_stop) {
  for (std::size_t done = 0; done < size;) {
    wait_for(socket, POLLIN, should_stop);
    ssize_t count = ::recv(socket.fd(), static_cast<std::byte*>(data) + done, size - done, 0);
    if (count <= 0) throw NcclFailure(ncclRemoteError, "a rank closed its connection during the bootstrap");
    done += static_cast<std::size_t>(count);
  }
}

void serve_as_root(const Socket& listener, std::uint64_t id) {
  auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes(5);
  ShouldStop is_late = [&] { return std::chrono::steady_clock::now() > deadline; };
  std::vector<Socket> ranks;
  std::vector<Registration> table;
  while (table.empty() || ranks.size() < table.size()) {
    Socket socket = accept_from(listener, is_late);
    Registration registration{};
    read_all(socket, &registration, sizeof registration, is_late);
    if (registration.id != id) continue;
    table.resize(static_cast<std::size_t>(registration.size));
    table.at(static_cast<std::size_t>(registration.rank)) = registration;
    ranks.push_back(std::move(socket));
  }
  for (const Socket& socket : ranks) write_all(socket, table.data(), table.size() * sizeof(Registration));
}

RootAddress root_of(const ncclUniqueId& id) {
  RootAddress root{};
  std::memcpy(&root, id.internal, sizeof root);
  return root;
}

}  // namespace

Socket::~Socket() {
  if (fd_ >= 0) ::close(fd_);
}

ncclUniqueId start_bootstrap_root() {
  std::random_device random;
  RootAddress root{std::uint64_t{random()} << 32 | random(), own_address()};
  std::thread([listener = listen_at(root.address), id = root.id] {
    try {
      serve_as_root(listener, id);
    } catch (const NcclFailure&) {
      // The ranks notice that their connections are closed.
    }
  }).detach();
  ncclUniqueId id{};
  std::memcpy(id.internal, &root, sizeof root);
  return id;
}

std::uint64_t communicator_id(const ncclUniqueId& id) { return root_of(id).id; }

std::vector<PeerConnection> connect_ranks(const ncclUniqueId& id, int rank, int size, int card,
                                          const std::atomic<bool>& is_aborted) {
  ShouldStop should_stop = [&] { return is_aborted.load(); };
  // NCCL's src/misc/utils.cc, getHostHash.
  const char* name = std::getenv("NCCL_HOSTID");
  std::uint64_t named_host = name != nullptr ? std::hash<std::string>()(name) : host_id();
  Registration own{communicator_id(id), host_id(), named_host, own_address(), rank, size, card, 0};
  Socket listener = listen_at(own.address);
  std::vector<Registration> table(static_cast<std::size_t>(size));
  Socket root = connect_to(root_of(id).address, should_stop);
  write_all(root, &own, sizeof own);
  read_all(root, table.data(), table.size() * sizeof(Registration), should_stop);

  std::vector<PeerConnection> peers(table.size());
  for (const Registration& other : table) {
    // NCCL's src/init.cc, initTransportsRank.
    if (other.rank != rank && other.host == own.host && other.card == card)
      throw NcclFailure(ncclInvalidUsage, "Duplicate GPU detected : rank " + std::to_string(rank) +
                                              " and rank " + std::to_string(other.rank));
    // NCCL's src/transport/p2p.cc, p2pCanConnect: it also chooses a GPU that this process cannot see.
    if (other.named_host == named_host && std::ranges::count(allowed_cards(), other.card) == 0)
      throw NcclFailure(ncclUnhandledCudaError, "Cuda failure 'invalid device ordinal'");
    peers[static_cast<std::size_t>(other.rank)].is_remote = other.named_host != named_host;
  }
  for (std::size_t lower = 0; lower < static_cast<std::size_t>(rank); ++lower) {
    peers[lower].socket = connect_to(table[lower].address, should_stop);
    write_all(peers[lower].socket, &own, sizeof own);
  }
  for (int missing = size - 1 - rank; missing > 0;) {
    Socket socket = accept_from(listener, should_stop);
    Registration other{};
    read_all(socket, &other, sizeof other, should_stop);
    if (other.id != own.id) continue;
    peers.at(static_cast<std::size_t>(other.rank)).socket = std::move(socket);
    --missing;
  }
  return peers;
}

}  // namespace gpu_emulator
