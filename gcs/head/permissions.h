// The role that each request of the head requires. A request without a rule is refused for everybody.
// Requests that name a job or an actor check its owner in addition. Pure and thread-safe.
#pragma once

#include <cstdint>
#include <string>

#include "gcs/access/users.h"

namespace troupe::gcs {

enum class Audience : std::uint8_t {
  anyone,    // Every valid token.
  people,    // Every valid token except that of a job.
  members,   // Users and administrators.
  monitors,  // Viewers and administrators.
  administrators,
  cluster  // The cluster token.
};

struct PermissionRule {
  std::string request;
  Audience audience;
};

// Returns null if the request has no rule.
const PermissionRule* find_permission_rule(std::uint64_t interface, std::uint16_t method);
// Returns why the caller does not belong to the audience, or an empty string.
std::string explain_exclusion(const Caller& caller, Audience audience);

}  // namespace troupe::gcs
