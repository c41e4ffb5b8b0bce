// The part of a user's name that does not depend on the host. Pure and thread-safe.
#pragma once

#include <string>

namespace troupe {

// Returns "ada" for "ada@login1".
inline std::string login_of(const std::string& user) { return user.substr(0, user.find('@')); }

}  // namespace troupe
