// The lock of a sweep's directory.
#include <gtest/gtest.h>

#include <atomic>
#include <cstdlib>
#include <filesystem>
#include <thread>

#include "actors/sweep/storage/directory.h"
#include "troupe/errors.h"

namespace troupe::sweep {
namespace {

// Another thread keeps checking whether the sweep runs, as `troupe sweep status --watch` does.
class ObservedSweep : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_NE(::mkdtemp(directory_.data()), nullptr);
    (void)lock_sweep(directory_);
    observer_ = std::jthread([this](const std::stop_token& stop) {
      for (; !stop.stop_requested(); ++observations_) (void)is_driven(directory_);
    });
  }
  void TearDown() override {
    observer_ = {};
    std::filesystem::remove_all(directory_);
  }

  static constexpr int kRounds = 2000;
  std::string directory_ = testing::TempDir() + "troupe-sweep-lock-XXXXXX";
  std::atomic<int> observations_ = 0;
  std::jthread observer_;
};

TEST_F(ObservedSweep, ADriverCanStart) {
  for (int round = 0; round < kRounds || observations_ < kRounds; ++round)
    ASSERT_NO_THROW((void)lock_sweep(directory_));
}

TEST_F(ObservedSweep, DoesNotSeemToRun) {
  for (int round = 0; round < kRounds || observations_ < kRounds; ++round)
    ASSERT_FALSE(is_driven(directory_));
}

TEST_F(ObservedSweep, RejectsASecondDriver) {
  RecordFile lock = lock_sweep(directory_);
  EXPECT_TRUE(is_driven(directory_));
  EXPECT_THROW((void)lock_sweep(directory_), AlreadyExists);
}

}  // namespace
}  // namespace troupe::sweep
