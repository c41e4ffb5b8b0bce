#include "runtime/objects/idle_cpu_gate.h"

#include <gtest/gtest.h>

namespace troupe {

TEST(IdleCpuGate, TheLastCpuIsUsedDuringComputationButNotDuringCalls) {
  EXPECT_TRUE(is_idle_cpu(0, 500));       // A program loads the data that it will put.
  EXPECT_FALSE(is_idle_cpu(0, 200'000));  // The caller and the actor alternate on one CPU.
  EXPECT_FALSE(is_idle_cpu(-1, 500));     // They poll on two CPUs.
  EXPECT_TRUE(is_idle_cpu(1, 200'000));
}

}  // namespace troupe
