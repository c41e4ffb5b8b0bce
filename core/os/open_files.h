// The usual soft limit of 1,024 open files is for programs that use select(). Here each connection takes one,
// each link two, and each worker three of its agent. Any thread.
#pragma once

#include <sys/resource.h>

#include <algorithm>

namespace troupe {

// Not to a hard limit of a billion: children inherit it, and some close every number up to it.
inline void allow_many_open_files() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = std::max(limit.rlim_cur, std::min<rlim_t>(limit.rlim_max, 1 << 16));
  ::setrlimit(RLIMIT_NOFILE, &limit);
}

}  // namespace troupe
