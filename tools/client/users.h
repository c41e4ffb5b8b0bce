// The head's calls for users and the audit log, for commands. Thread: main.
#pragma once

#include <optional>
#include <string>

#include "core/config/head_client.h"
#include "core/protocol/users.capnp.h"

namespace troupe::tools {

inline wire::UsersAdmin::Client users_admin(HeadClient& client) {
  return client.admin().castAs<wire::UsersAdmin>();
}

// Adds to the audit log an action that the head cannot see, because it is a call to an actor. Throws
// HeadFailed.
void record_action(const std::optional<std::string>& head, const std::string& action,
                   const std::string& target);

}  // namespace troupe::tools
