#include "core/cluster/release.h"

#include <fmt/core.h>

#include <cstdio>
#include <utility>

#include "core/base/version.h"

namespace troupe {
namespace {

constexpr std::pair kOldestRelease{0, 5};

std::pair<int, int> major_and_minor(const Release& release) {
  std::pair numbers{0, 0};
  std::sscanf(release.version.c_str(), "%4d.%4d", &numbers.first, &numbers.second);
  return numbers;
}

std::string describe_peer(const PeerRole& role, const Release& release) {
  return fmt::format("{} uses Troupe {}", role.name,
                     release.version.empty() ? "0.2 or earlier" : release.version);
}

}  // namespace

Release Release::current() { return {troupe::version(), 3, 3}; }

Result<void> check_compatible(const PeerRole& first_role, const Release& first, const PeerRole& second_role,
                              const Release& second) {
  bool is_first_older = major_and_minor(first) < major_and_minor(second);
  const Release& older = is_first_older ? first : second;
  const Release& newer = is_first_older ? second : first;
  if (major_and_minor(older) >= kOldestRelease && older.protocol >= newer.oldest_protocol) return {};
  const PeerRole& older_role = is_first_older ? first_role : second_role;
  return Error(ErrorKind::mismatch,
               fmt::format("{} and {}, which cannot work together; {} {} with Troupe {}",
                           describe_peer(first_role, first), describe_peer(second_role, second),
                           older_role.remedy, older_role.name, newer.version));
}

}  // namespace troupe
