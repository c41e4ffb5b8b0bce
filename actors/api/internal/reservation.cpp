#include "actors/api/internal/reservation.h"

#include <cstdlib>
#include <sstream>
#include <string>

#include "troupe/gang.h"

namespace troupe {

std::optional<detail::Reservation> detail::reservation() {
  const char* gang_id = std::getenv("TROUPE_GANG");
  if (gang_id == nullptr) return std::nullopt;
  Reservation out{{parse_actor_id(gang_id).value}, 0, {}};
  const char* places = std::getenv("TROUPE_GANG_PLACES");
  std::istringstream in(places == nullptr ? "" : places);
  in >> out.places;
  std::string name;
  for (std::int64_t units = 0; in >> name >> units;) out.each.set_units(name, units);
  return out;
}

bool has_reserved_bundles() { return detail::reservation().has_value(); }

void detail::use_reservation(SpawnRequest& request) {
  if (request.seat.gang || request.detached || request.resources.empty()) return;
  if (auto found = reservation()) request.seat = {found->gang, 0, true};
}

// With enough reserved bundles, each requested bundle gets its own. Otherwise, they share by first fit.
std::vector<std::uint32_t> detail::places_in(const Reservation& reservation, const GangRequest& request) {
  using Strategy = GangRequest::Strategy;
  bool is_plain = request.name.empty() && request.queue.empty() && request.priority == 0 &&
                  !request.notice_ms && !request.detached && request.excluded_nodes.empty();
  // The job's own placement may not meet the requirement, unless the job has asked for the same level.
  const char* level = std::getenv("TROUPE_GANG_TOPOLOGY");
  is_plain &= request.topology.required.empty() || reservation.places == 1 ||
              (level != nullptr && request.topology.required == level);
  bool has_one_bundle = reservation.places == 1;
  if (!is_plain || request.strategy == Strategy::strict_spread ||
      (request.strategy == Strategy::strict_pack && !has_one_bundle))
    return {};
  std::vector<Resources> free(reservation.places, reservation.each);
  std::size_t count = 0;
  for (const auto& bundle : request.bundles) count += bundle.second;
  std::vector<std::uint32_t> out;
  for (const auto& [wanted, times] : request.bundles) {
    for (std::uint32_t i = 0; i < times; ++i) {
      std::size_t at = count <= free.size() ? out.size() : 0;
      while (at < free.size() && !free[at].covers(wanted)) ++at;
      if (at == free.size() || (count <= free.size() && at != out.size())) return {};
      free[at].subtract(wanted);
      out.push_back(static_cast<std::uint32_t>(at) + 1);
    }
  }
  return out;
}

}  // namespace troupe
