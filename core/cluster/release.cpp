#include "core/cluster/release.h"

#include <fmt/core.h>

#include "core/base/version.h"

namespace troupe {

Release Release::current() { return {troupe::version(), 3, 2}; }

Result<void> check_compatible(std::string_view first_role, const Release& first, std::string_view second_role,
                              const Release& second) {
  if (first.protocol >= second.oldest_protocol && second.protocol >= first.oldest_protocol) return {};
  bool is_first_older = first.protocol < second.protocol;
  std::string_view older_role = is_first_older ? first_role : second_role;
  return Error(
      ErrorKind::mismatch,
      fmt::format("{} uses Troupe {} (protocol {}) and {} uses Troupe {} (protocol {}), which cannot "
                  "work together; {} {} with a release that has protocol {} or later",
                  first_role, first.version, first.protocol, second_role, second.version, second.protocol,
                  older_role.ends_with("program") ? "rebuild" : "restart", older_role,
                  (is_first_older ? second : first).oldest_protocol));
}

}  // namespace troupe
