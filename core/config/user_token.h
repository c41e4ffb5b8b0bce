// Any thread may call this function.
#pragma once

#include "core/config/find_cluster.h"

namespace troupe {

// Returns whether this process has the token of a user or a job. Such a token belongs to a shared cluster, so
// the process must not fall back to a temporary cluster on the login machine.
inline bool has_user_token() {
  auto token = cluster_token(false);
  return token && !token->claim().empty();
}

}  // namespace troupe
