// Tensors of GPUs between real processes, and groups of GPU actors, on the emulator.
#include <gtest/gtest.h>

#include <filesystem>

#include "support.h"

namespace troupe::test {
namespace {

void holds(const std::string& name, const char* nodes = "1", const char* memory = "1073741824",
           const char* gpus = "2") {
  if (!std::filesystem::exists(bin("gpu_emulator")))
    GTEST_SKIP() << "the GPU emulator needs the CUDA headers";
  Scene scene;
  scene.set("LD_LIBRARY_PATH", bin("gpu_emulator"));
  scene.set("TROUPE_EMULATOR_DIRECTORY", scene.folder());
  scene.set("TROUPE_EMULATOR_GPUS", gpus);
  scene.set("TROUPE_EMULATOR_MEMORY", memory);
  scene.set("PROBE_GPU_GROUPS", "1");
  auto outcome = scene.run({bin("troupe"), "run", "--nodes", nodes, "--cpus", "8", bin("probe"), name}, 280);
  EXPECT_EQ(outcome.status, 0) << outcome.output;
  EXPECT_NE(outcome.output.find("probe: ok"), std::string::npos) << outcome.output;
  EXPECT_FALSE(std::filesystem::exists(scene.folder() + "/violations")) << outcome.output;
  EXPECT_TRUE(scene.all_gone()) << scene.describe_processes();
}

TEST(Devices, TensorsArePassedOnOneNodeWithoutACopy) { holds("devices"); }
TEST(Devices, WrongDevicesAndSharesAreTypedErrors) { holds("device_errors", "1", "33554432"); }
TEST(Devices, HalfAGpuIsHalfItsMemory) { holds("devices_half", "1", "4194304"); }
TEST(Devices, InsideOfAProcessThePointerGoes) { holds("devices_light"); }
TEST(Devices, TensorsAreCopiedToOtherNodes) { holds("devices_far", "2"); }
TEST(Devices, TwoHundredKillsLeaveNothing) { holds("devices_churn"); }

class GpuProbe : public testing::TestWithParam<const char*> {};

TEST_P(GpuProbe, HoldsOnEightGpus) { holds(GetParam(), "1", "1073741824", "8"); }

INSTANTIATE_TEST_SUITE_P(Groups, GpuProbe,
                         testing::Values("group", "group_copy", "group_mismatch", "group_loss",
                                         "group_replacement", "group_missing", "group_leave",
                                         "group_farewell", "group_two", "group_split", "group_program",
                                         "group_program_killed"),
                         [](const auto& info) { return std::string(info.param); });

}  // namespace
}  // namespace troupe::test
