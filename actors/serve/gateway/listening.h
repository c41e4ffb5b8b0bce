// What follows from the address that a gateway listens on. Pure.
#pragma once

#include <algorithm>
#include <string>

namespace troupe::serve {

inline bool is_loopback(const std::string& host) {
  return host == "localhost" || host == "::1" || host.rfind("127.", 0) == 0;
}

// That read requests. On loopback the clients are on this machine and are left a processor: a thread that has
// to share its own holds up all of its connections for milliseconds.
inline int http_threads(const std::string& host, unsigned processors) {
  constexpr int kMax = 8;
  return std::clamp(static_cast<int>(processors) - (is_loopback(host) ? 1 : 0), 1, kMax);
}

}  // namespace troupe::serve
