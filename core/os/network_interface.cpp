#include "core/os/network_interface.h"

#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>

#include <cstring>
#include <memory>

namespace troupe {
namespace {

bool interface_has(const ifaddrs& entry, const sockaddr* address) {
  if (entry.ifa_addr == nullptr || entry.ifa_addr->sa_family != address->sa_family) return false;
  if (address->sa_family == AF_INET6) {
    return std::memcmp(&reinterpret_cast<const sockaddr_in6*>(entry.ifa_addr)->sin6_addr,
                       &reinterpret_cast<const sockaddr_in6*>(address)->sin6_addr, sizeof(in6_addr)) == 0;
  }
  in_addr_t wanted = reinterpret_cast<const sockaddr_in*>(address)->sin_addr.s_addr;
  bool is_loopback = ntohl(wanted) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
  if (is_loopback) return (entry.ifa_flags & IFF_LOOPBACK) != 0;
  return reinterpret_cast<const sockaddr_in*>(entry.ifa_addr)->sin_addr.s_addr == wanted;
}

}  // namespace

std::string interface_of_host(const std::string& host) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* addresses = nullptr;
  if (::getaddrinfo(host.c_str(), nullptr, &hints, &addresses) != 0) return {};
  std::unique_ptr<addrinfo, void (*)(addrinfo*)> owned_addresses(addresses, ::freeaddrinfo);
  ifaddrs* interfaces = nullptr;
  if (::getifaddrs(&interfaces) != 0) return {};
  std::unique_ptr<ifaddrs, void (*)(ifaddrs*)> owned_interfaces(interfaces, ::freeifaddrs);
  for (const addrinfo* address = addresses; address != nullptr; address = address->ai_next) {
    for (const ifaddrs* entry = interfaces; entry != nullptr; entry = entry->ifa_next) {
      if (interface_has(*entry, address->ai_addr)) return entry->ifa_name;
    }
  }
  return {};
}

}  // namespace troupe
