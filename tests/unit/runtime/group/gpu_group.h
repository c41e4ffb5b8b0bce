// The fixture of the tests that run a group on emulated GPUs.
#pragma once

#include <gtest/gtest.h>

#include "runtime/device/tensor_copies.h"
#include "runtime/group/nccl_path.h"
#include "tests/gpu/emulated.h"
#include "tests/unit/runtime/group/world.h"

namespace troupe::test {

class GpuGroup : public testing::Test {
 protected:
  void SetUp() override { SKIP_WITHOUT_EMULATOR(); }

  static void run_on_gpus(int size, const std::function<void(Communicator&)>& body) {
    CommunicatorOptions options;
    options.device = Device::cuda(0);
    run_ranks(size, [&](Rank rank) { body(rank.communicator()); }, options);
    EXPECT_TRUE(becomes_true([] { return !gpu_groups_are_closing(); }));
  }

  static Tensor filled(const Communicator& group, float value, std::int64_t count = 1000) {
    Tensor values = Tensor::from(std::vector<float>(static_cast<std::size_t>(count), value));
    return *copy_to_device(**Devices::get(), values, group.device(), INT64_MAX);
  }
  static float last_of(const Tensor& tensor) {
    return copy_to_cpu(**Devices::get(), tensor, INT64_MAX)->span<float>().back();
  }
  static void expect_success(const Work& work) { EXPECT_TRUE(work.wait()) << text_of(work.wait()); }
  static void expect_failure(const Work& work, ErrorKind kind, const std::string& text) {
    auto result = work.wait();
    ASSERT_FALSE(result);
    EXPECT_EQ(result.error().kind, kind) << text_of(result);
    EXPECT_TRUE(contains(text_of(result), text)) << text_of(result);
  }
  // Afterward, each kernel of the rank that does not wait for something has run.
  static void wait_until_settled(const Communicator& group) {
    EXPECT_TRUE(becomes_true([&] { return emulator().has_settled(group.device().index); }));
  }
  static std::shared_ptr<Communicator> copy_of(Communicator& group) {
    auto part = std::make_shared<SubGroup>();
    expect_success(group.split(0, 0, part));
    return part->communicator;
  }
};

}  // namespace troupe::test
