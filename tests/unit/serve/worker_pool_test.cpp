#include "actors/serve/model/worker_pool.h"

#include <gtest/gtest.h>

#include <atomic>
#include <thread>

namespace troupe::serve {
namespace {

// Returns its number and its count of earlier requests as a shape. Only the second worker is near.
class Numbered final : public Worker {
 public:
  explicit Numbered(int number) : number_(number) {}
  const Signature& signature() const override { return signature_; }
  Values predict(const Values& /*inputs*/) override { return {{"y", {number_, asked_++}, {}, {}}}; }
  void generate(const std::string& /*request*/, const OnChunk& /*on_piece*/) override {}
  bool has_ended() override { return false; }
  bool is_near() const override { return number_ == 2; }
  std::optional<std::chrono::steady_clock::time_point> last_start() override {
    if (number_ != leaving) return std::nullopt;
    return std::chrono::steady_clock::time_point::max();
  }

  static inline std::atomic<int> leaving{0};

 private:
  Signature signature_{{{"x", "FP32", {-1}}}, {}};
  int number_, asked_ = 0;
};

class WorkerPoolTest : public ::testing::Test {
 protected:
  void let_all_load() {
    may_load_ = true;
    may_load_.notify_all();
    while (pool_.is_growing()) std::this_thread::yield();
  }

  std::atomic<int> made_{0};
  std::atomic<bool> may_load_{false};
  WorkerPool pool_{[this](const std::stop_token&) {
                     int number = ++made_;
                     if (number > 1) may_load_.wait(false);
                     return std::make_unique<Numbered>(number);
                   },
                   {}};
};

TEST_F(WorkerPoolTest, LoadingWorkersDoNotDisplaceAReadyWorker) {
  pool_.resize(4);
  pool_.resize(2);
  EXPECT_EQ(pool_.size(), 1u);
  let_all_load();
  EXPECT_EQ(pool_.size(), 2u);
}

TEST_F(WorkerPoolTest, TheNearWorkerIsPreferredAndWarmedUp) {
  for (std::size_t size : {2, 3}) {
    pool_.resize(size);
    let_all_load();
  }
  EXPECT_EQ(pool_.predict({})[0].shape, (Shape{2, 1}));
}

TEST_F(WorkerPoolTest, AWorkerThatMustLeaveServesUntilItsReplacementIsReady) {
  Numbered::leaving = 1;
  pool_.resize(1);
  EXPECT_TRUE(pool_.is_growing());
  EXPECT_EQ(pool_.predict({})[0].shape[0], 1);
  let_all_load();
  EXPECT_EQ(pool_.predict({})[0].shape[0], 2);
  EXPECT_EQ(pool_.size(), 1u);
  Numbered::leaving = 0;
}

}  // namespace
}  // namespace troupe::serve
