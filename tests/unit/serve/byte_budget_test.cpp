#include "actors/serve/gateway/byte_budget.h"

#include <gtest/gtest.h>

namespace troupe::serve {

TEST(ByteBudget, RefusesLargeRequestsUntilOthersAreAnswered) {
  ByteBudget room(100'000);
  auto first = room.take(100'000);
  EXPECT_THROW(room.take(50'000), BadRequest);
  EXPECT_NO_THROW(room.take(100));
  first.reset();
  EXPECT_NO_THROW(room.take(100'000));
}

}  // namespace troupe::serve
