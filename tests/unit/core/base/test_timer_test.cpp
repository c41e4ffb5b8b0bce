#include "core/base/test_timer.h"

#include <gtest/gtest.h>

#include <cstdlib>

namespace troupe {
namespace {

TEST(TestTimer, TakesOnlyWholeSecondsWithinItsRange) {
  constexpr const char* kVariable = "TROUPE_TEST_EXAMPLE_SECONDS";
  constexpr std::chrono::seconds kUsual{10};
  EXPECT_EQ(test_timer(kVariable, kUsual), kUsual);
  ::setenv(kVariable, "3", 1);
  EXPECT_EQ(test_timer(kVariable, kUsual).count(), 3);
  for (const char* invalid : {"", "0", "-1", "2s", "1.5", "3601", "99999999999999999999"}) {
    ::setenv(kVariable, invalid, 1);
    testing::internal::CaptureStderr();
    EXPECT_EQ(test_timer(kVariable, kUsual), kUsual) << invalid;
    EXPECT_NE(testing::internal::GetCapturedStderr().find(kVariable), std::string::npos) << invalid;
  }
  ::unsetenv(kVariable);
}

}  // namespace
}  // namespace troupe
