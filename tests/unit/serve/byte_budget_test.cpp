#include "actors/serve/gateway/byte_budget.h"

#include <gtest/gtest.h>

namespace troupe::serve {

TEST(ByteBudget, RejectsLargeRequestsUntilOthersComplete) {
  ByteBudget budget(100'000);
  auto first = budget.take(100'000);
  EXPECT_THROW(budget.take(50'000), BadRequest);
  EXPECT_NO_THROW(budget.take(100));
  first.reset();
  EXPECT_NO_THROW(budget.take(100'000));
}

}  // namespace troupe::serve
