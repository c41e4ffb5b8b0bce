#include "runtime/objects/idle_cpu_gate.h"

#include <gtest/gtest.h>

namespace troupe {

TEST(IdleCpuGate, TheLastCpuIsTakenBesideComputingButNotBesideCalls) {
  EXPECT_TRUE(is_idle_cpu(0, 500));       // a program loads what it will put
  EXPECT_FALSE(is_idle_cpu(0, 200'000));  // caller and actor take turns on one CPU
  EXPECT_FALSE(is_idle_cpu(-1, 500));     // they poll on two
  EXPECT_TRUE(is_idle_cpu(1, 200'000));
}

}  // namespace troupe
