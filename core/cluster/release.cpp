#include "core/cluster/release.h"

#include <fmt/core.h>

#include "core/base/version.h"

namespace troupe {

Release Release::current() { return {troupe::version(), 3, 2}; }

Result<void> check_compatible(const PeerRole& first_role, const Release& first, const PeerRole& second_role,
                              const Release& second) {
  if (first.protocol >= second.oldest_protocol && second.protocol >= first.oldest_protocol) return {};
  bool is_first_older = first.protocol < second.protocol;
  const PeerRole& older_role = is_first_older ? first_role : second_role;
  return Error(
      ErrorKind::mismatch,
      fmt::format("{} uses Troupe {} (protocol {}) and {} uses Troupe {} (protocol {}), which cannot "
                  "work together; {} {} with a release that has protocol {} or later",
                  first_role.name, first.version, first.protocol, second_role.name, second.version,
                  second.protocol, older_role.remedy, older_role.name,
                  (is_first_older ? second : first).oldest_protocol));
}

}  // namespace troupe
