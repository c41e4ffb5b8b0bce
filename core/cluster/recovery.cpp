#include "core/cluster/recovery.h"

#include <sys/wait.h>

#include <csignal>

namespace troupe {

bool is_crash(const Error& end) {
  if (end.wait_status < 0) return false;
  return !WIFSIGNALED(end.wait_status) ||
         (WTERMSIG(end.wait_status) != SIGKILL && WTERMSIG(end.wait_status) != SIGTERM);
}

}  // namespace troupe
