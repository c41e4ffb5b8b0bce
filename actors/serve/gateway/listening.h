// Settings that depend on a gateway's listening address. Pure.
#pragma once

#include <algorithm>
#include <string>

namespace troupe::serve {

inline bool is_loopback(const std::string& host) {
  return host == "localhost" || host == "::1" || host.rfind("127.", 0) == 0;
}

inline bool is_wildcard(const std::string& host) { return host == "0.0.0.0" || host == "::"; }

// Returns the number of threads that read requests. On loopback, one CPU is left for the local clients,
// because a thread that shares its CPU delays all of its connections by milliseconds.
inline int http_threads(const std::string& host, unsigned processors) {
  constexpr int kMax = 8;
  return std::clamp(static_cast<int>(processors) - (is_loopback(host) ? 1 : 0), 1, kMax);
}

}  // namespace troupe::serve
