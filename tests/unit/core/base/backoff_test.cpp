#include "core/base/backoff.h"

#include <gtest/gtest.h>

namespace troupe {
namespace {

TEST(Backoff, DoublesUpToItsMaximumAndResets) {
  Backoff backoff(3, 20);
  for (int expected : {3, 6, 12, 20, 20}) EXPECT_EQ(backoff.next(), expected);
  backoff.reset();
  EXPECT_EQ(backoff.next(), 3);
}

TEST(Backoff, AnyNumberOfFailuresIsCheapAndDoesNotOverflow) {
  EXPECT_EQ(Backoff(3, 20).delay_after(UINT64_MAX), 20);
  EXPECT_EQ(Backoff(0, 20).delay_after(UINT64_MAX), 0);
}

}  // namespace
}  // namespace troupe
