#include "actors/api/internal/reservation.h"

#include <gtest/gtest.h>

namespace troupe::detail {
namespace {

using Places = std::vector<std::uint32_t>;

Resources cpus(int count) {
  Resources out;
  out.set_units("cpu", count * Resources::kOne);
  return out;
}

Places fit(std::uint32_t places, int each, std::uint32_t bundles, int wanted,
           GangRequest::Strategy strategy = GangRequest::Strategy::pack) {
  GangRequest request;
  request.bundles = {{cpus(wanted), bundles}};
  request.strategy = strategy;
  return places_in({GangId{1}, places, cpus(each)}, request);
}

TEST(Reservation, PlacesAGangThatFits) {
  EXPECT_EQ(fit(2, 2, 2, 2), (Places{1, 2}));
  EXPECT_EQ(fit(4, 2, 2, 1), (Places{1, 2}));
  EXPECT_EQ(fit(2, 4, 4, 2), (Places{1, 1, 2, 2}));
  EXPECT_EQ(fit(1, 8, 3, 2, GangRequest::Strategy::strict_pack), (Places{1, 1, 1}));
}

TEST(Reservation, RejectsAGangThatDoesNotFit) {
  EXPECT_EQ(fit(2, 2, 2, 3), Places());
  EXPECT_EQ(fit(2, 2, 5, 1), Places());
  EXPECT_EQ(fit(0, 0, 1, 1), Places());
  EXPECT_EQ(fit(2, 2, 2, 2, GangRequest::Strategy::strict_spread), Places());
  EXPECT_EQ(fit(2, 2, 2, 1, GangRequest::Strategy::strict_pack), Places());
}

}  // namespace
}  // namespace troupe::detail
