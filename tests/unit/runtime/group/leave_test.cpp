// When a rank exits or leaves, operations that it has finished succeed on the other ranks, operations that
// need it fail with the reason, and all others continue. The ranks themselves simulate the failure detector.
#include <gtest/gtest.h>

#include <atomic>

#include "tests/unit/runtime/group/world.h"

namespace troupe::test {
namespace {

using std::chrono::milliseconds;

// Notifies the remaining ranks that a rank has left.
class Watcher {
 public:
  explicit Watcher(int size) : all_(static_cast<std::size_t>(size)) {}
  void here(Rank group) {
    std::lock_guard lock(mutex_);
    all_[static_cast<std::size_t>(group.rank())] = &group.communicator();
  }
  void gone(int rank) {
    std::lock_guard lock(mutex_);
    all_[static_cast<std::size_t>(rank)] = nullptr;
    Error why(ErrorKind::actor_died, "rank " + std::to_string(rank) + " has left");
    why.because(Error(ErrorKind::cancelled, "it has left the group"));
    for (Communicator* one : all_)
      if (one != nullptr) one->lose(rank, why);
  }

 private:
  std::mutex mutex_;
  std::vector<Communicator*> all_;
};

void expect_lost(const Result<void>& result, int rank) {
  ASSERT_FALSE(result);
  EXPECT_EQ(result.error().kind, ErrorKind::actor_died) << text_of(result);
  EXPECT_TRUE(contains(text_of(result), "rank " + std::to_string(rank) + " has left")) << text_of(result);
}

class Leave : public testing::TestWithParam<int> {};
INSTANTIATE_TEST_SUITE_P(Ranks, Leave, testing::Values(2, 3, 4, 8));

TEST_P(Leave, AFinishedRankDoesNotAffectOtherRanks) {
  const std::vector<std::function<Work(Rank, Tensor)>> last = {
      [](Rank group, const Tensor&) { return group.barrier(); },
      [](Rank group, const Tensor& tensor) { return group.all_reduce(tensor, ReduceOp::sum); },
      [](Rank group, const Tensor& tensor) { return group.broadcast(tensor, 0); },
      [](Rank group, const Tensor& tensor) {
        return group.gather(tensor, Tensor::zeros(DType::f32, {tensor.numel() * group.size()}), 0);
      },
      [](Rank group, const Tensor& tensor) {
        int size = group.size(), me = group.rank();
        return group.send_recv(tensor, (me + 1) % size, tensor.clone(), (me + size - 1) % size);
      },
  };
  for (std::int64_t count : {10, 300'000}) {
    for (const auto& operation : last) {
      for (int round = 0; round < 5; ++round) {
        Watcher watcher(GetParam());
        run_ranks(GetParam(), [&](Rank group) {
          watcher.here(group);
          EXPECT_TRUE(group.barrier().wait());
          auto result = operation(group, Tensor::zeros(DType::f32, {count})).wait();
          EXPECT_TRUE(result) << text_of(result);
          watcher.gone(group.rank());
        });
      }
    }
  }
}

TEST_P(Leave, AFinishedRankDoesNotAffectItsSubgroup) {
  for (int round = 0; round < 10; ++round) {
    Watcher watcher(GetParam());
    run_ranks(GetParam(), [&](Rank group) {
      watcher.here(group);
      auto part = std::make_shared<SubGroup>();
      auto result = group.split(group.rank() % 2, 0, part).wait();
      EXPECT_TRUE(result) << text_of(result);
      // The ranks of one subgroup leave long before those of the other.
      for (int i = 0; result && i < (group.rank() % 2 == 0 ? 1 : 200); ++i)
        result =
            Rank(*part->communicator).all_reduce(Tensor::zeros(DType::f32, {1000}), ReduceOp::sum).wait();
      EXPECT_TRUE(result) << text_of(result);
      watcher.gone(group.rank());
    });
  }
}

// A second rank does not call the operation either, so that no connection reveals the loss.
TEST_P(Leave, AnUnfinishedRankFailsTheOthersWithTheReason) {
  if (GetParam() < 3) return;
  int size = GetParam();
  Watcher watcher(size);
  std::atomic<int> waiting{0};
  run_ranks(size, [&](Rank group) {
    watcher.here(group);
    ASSERT_TRUE(group.barrier().wait());
    if (group.rank() == 1) {
      while (waiting < size - 2) std::this_thread::sleep_for(milliseconds(1));
      watcher.gone(1);
    } else if (group.rank() == 2) {
      while (waiting < 2 * (size - 2)) std::this_thread::sleep_for(milliseconds(1));
    } else {
      Work work = group.all_reduce(Tensor::zeros(DType::f32, {100}), ReduceOp::sum);
      ++waiting;
      expect_lost(work.wait(), 1);
      ++waiting;
    }
    if (group.rank() != 1) expect_lost(group.barrier().wait(), 1);
  });
}

TEST(Leave, OperationsThatDoNotNeedTheRankContinue) {
  Watcher watcher(4);
  std::atomic<int> notified{0};
  run_ranks(4, [&](Rank group) {
    int me = group.rank();
    watcher.here(group);
    auto part = std::make_shared<SubGroup>();
    ASSERT_TRUE(group.split(me / 2, 0, part).wait());
    Tensor tensor = Tensor::zeros(DType::f32, {100});
    Work early;
    if (me == 1) early = group.recv(tensor, 0);  // It is in progress when rank 3 leaves.
    if (me == 3) {
      watcher.gone(3);
      notified = 1;
      return;
    }
    while (notified == 0) std::this_thread::sleep_for(milliseconds(1));
    if (me < 2) {
      std::this_thread::sleep_for(milliseconds(1500));  // Exceeds the time for which an operation may stall.
      if (me == 0) early = group.send(tensor, 1);
      EXPECT_TRUE(early.wait()) << text_of(early.wait());
      EXPECT_TRUE(part->communicator->barrier().wait());
    } else {
      expect_lost(part->communicator->barrier().wait(), 3);
    }
    if (me == 2) expect_lost(group.send(tensor, 3).wait(), 3);
    expect_lost(group.barrier().wait(), 3);
  });
}

}  // namespace
}  // namespace troupe::test
