// Raises the soft limit of 1,024 open files, which exists for programs that use select(). Each connection
// needs one descriptor, each link two, and each worker three in its agent. Thread-safe.
#pragma once

#include <sys/resource.h>

#include <algorithm>

namespace troupe {

// The limit is capped, because children inherit it, and some close every descriptor up to it.
inline void allow_many_open_files() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = std::max(limit.rlim_cur, std::min<rlim_t>(limit.rlim_max, 1 << 16));
  ::setrlimit(RLIMIT_NOFILE, &limit);
}

}  // namespace troupe
