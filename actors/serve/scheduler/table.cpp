#include "actors/serve/scheduler/table.h"

#include <algorithm>
#include <random>

namespace troupe::serve {

const Served::Version* Served::numbered(std::string_view number) const {
  for (const Version& version : versions)
    if (std::to_string(version.number) == number) return &version;
  for (const Version& version : leaving)
    if (std::to_string(version.number) == number && !version.host->is_rerouting()) return &version;
  return nullptr;
}

const Served::Version& Served::any() const {
  if (versions.size() == 1 && leaving.empty()) return versions[0];
  thread_local std::minstd_rand random{std::random_device()()};
  // Each leaving version takes the request with the probability of its share of the replicas so far.
  const Version* chosen = nullptr;
  std::uint32_t replicas = 0;
  for (const Version& version : versions) replicas += version.host->replicas();
  for (const Version& version : leaving) {
    std::uint32_t own = version.percent == 0 || version.host->is_rerouting() ? 0 : version.host->replicas();
    replicas += own;
    if (own > 0 && random() % replicas < own) chosen = &version;
  }
  if (chosen != nullptr) return *chosen;
  std::uint32_t at = static_cast<std::uint32_t>(random() % 100);
  for (const Version& version : versions) {
    if (at < version.percent) return version;
    at -= version.percent;
  }
  return versions[0];
}

bool Served::answers_with(const Host& host) const {
  return std::any_of(versions.begin(), versions.end(),
                     [&](const Version& version) { return version.host.get() == &host; });
}

std::set<std::shared_ptr<Host>> Table::hosts() const {
  std::set<std::shared_ptr<Host>> out;
  for (const auto& [name, entry] : served)
    for (const auto* all : {&entry.versions, &entry.shadows, &entry.leaving})
      for (const Served::Version& version : *all) out.insert(version.host);
  return out;
}

bool Table::is_ready() const {
  if (!is_configured || is_draining) return false;
  if (served.empty()) return pending.empty();
  return has_started && std::ranges::any_of(served, [](const auto& entry) {
           return std::ranges::any_of(entry.second.versions,
                                      [](const Served::Version& one) { return !one.host->is_unavailable(); });
         });
}

}  // namespace troupe::serve
