#include "runtime/agent/gpu_devices.h"

#include <fmt/core.h>
#include <gtest/gtest.h>
#include <sys/sysmacros.h>

#include <filesystem>
#include <fstream>

namespace troupe {
namespace {

TEST(GpuDevices, AJobIsDeniedTheGpusOfOthers) {
  std::string root = fmt::format("{}gpu-devices-{}", ::testing::TempDir(), ::getpid());
  // The minor numbers need not follow the order of the indexes.
  for (auto [bus, minor] : {std::pair("07", 2), std::pair("0f", 0), std::pair("47", 1)}) {
    std::string directory = fmt::format("{}/proc/driver/nvidia/gpus/0000:{}:00.0", root, bus);
    std::filesystem::create_directories(directory);
    std::ofstream(directory + "/information")
        << fmt::format("Model: \t\t A100\nGPU UUID: \t GPU-{}\nDevice Minor: \t {}\n", bus, minor);
  }
  GpuAccess access = plan_gpu_access("2,GPU-0f", {}, root);
  EXPECT_EQ(access.visible, "GPU-47,GPU-0f");
  EXPECT_EQ(access.denied, std::vector<dev_t>{makedev(195, 2)});
  EXPECT_EQ(plan_gpu_access("", {}, root).denied.size(), 3);
  EXPECT_EQ(plan_gpu_access("MIG-1", {}, root).visible, "MIG-1");
  EXPECT_TRUE(plan_gpu_access("MIG-1", {}, root).denied.empty());
  EXPECT_EQ(access.numbers, "0,1");
  EXPECT_EQ(plan_gpu_access("MIG-1", {}, root).numbers, "");
  // In a container, NVML lists only the GPUs that were assigned to it.
  EXPECT_EQ(plan_gpu_access("0", {"GPU-47"}, root).visible, "GPU-47");
  EXPECT_EQ(plan_gpu_access("0", {"GPU-47"}, root).denied.size(), 2);
  std::filesystem::remove_all(root);
}

}  // namespace
}  // namespace troupe
