#include "runtime/objects/idle_cpu_gate.h"

#include <gtest/gtest.h>

namespace troupe {

TEST(Leisure, TheLastCpuIsTakenBesideComputingButNotBesideCalls) {
  EXPECT_TRUE(is_leisure(0, 500));       // a program loads what it will put
  EXPECT_FALSE(is_leisure(0, 200'000));  // caller and actor take turns on one CPU
  EXPECT_FALSE(is_leisure(-1, 500));     // they poll on two
  EXPECT_TRUE(is_leisure(1, 200'000));
}

}  // namespace troupe
