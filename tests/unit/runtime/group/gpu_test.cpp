// GPU groups: stream order, launch order, scratch memory, device faults and NCCL shutdown.
#include <gtest/gtest.h>

#include <array>
#include <barrier>
#include <latch>

#include "core/base/clock.h"
#include "core/codec/archive.h"
#include "runtime/device/background.h"
#include "runtime/device/current_stream.h"
#include "runtime/device/tensor_copies.h"
#include "runtime/group/nccl_path.h"
#include "tests/unit/runtime/group/gpu_group.h"

namespace troupe::test {
namespace {

TEST_F(GpuGroup, ACollectiveWaitsForTheKernelThatProducesItsInput) {
  run_on_gpus(2, [](Communicator& group) {
    Tensor tensor = filled(group, 0);
    launch_fill(tensor, 1);
    expect_success(group.all_reduce(tensor, ReduceOp::sum));
    EXPECT_EQ(last_of(tensor), 2);
  });
}

TEST_F(GpuGroup, AMessageWaitsForTheKernelsOfBothSides) {
  run_on_gpus(2, [](Communicator& group) {
    Tensor tensor = filled(group, 0);
    for (int slow_rank : {0, 1}) {
      if (group.rank() == slow_rank) launch_fill(tensor, slow_rank == 0 ? 5 : -1);
      expect_success(group.rank() == 0 ? group.send(tensor, 1) : group.recv(tensor, 0));
      EXPECT_EQ(last_of(tensor), 5);
    }
  });
}

TEST_F(GpuGroup, AMessageToItselfWaitsForTheKernel) {
  run_on_gpus(1, [](Communicator& group) {
    Tensor in = filled(group, 0);
    Tensor out = filled(group, 0);
    launch_fill(in, 7);
    expect_success(group.send_recv(in, 0, out, 0));
    EXPECT_EQ(last_of(out), 7);
  });
}

TEST_F(GpuGroup, AStreamWaitsForCollectivesWhileTheHostContinues) {
  run_on_gpus(2, [](Communicator& group) {
    int device = group.device().index;
    Tensor tensor = filled(group, 1);
    void* consumer = emulator().create_stream(device);
    BlockedKernel producer(device);
    std::vector<Work> works{group.all_reduce(tensor, ReduceOp::sum), group.all_reduce(tensor, ReduceOp::sum)};
    expect_success(group.launched());
    push_current_stream(device, consumer);
    EXPECT_TRUE(group.block_current_stream());
    std::atomic<float> seen = 0;
    emulator().launch(device, consumer, [&] { seen = elements_on_gpu(device, tensor.data(), 1)[0]; });
    pop_current_stream(*device_driver());
    EXPECT_FALSE(works[0].done());
    wait_until_settled(group);
    producer.release();
    emulator().synchronize(device, consumer);
    EXPECT_EQ(seen, 4);
    for (const Work& work : works) expect_success(work);
  });
}

TEST_F(GpuGroup, ABarrierCompletesAfterTheKernelsOfAllRanks) {
  std::atomic<int> finished_kernels = 0;
  run_on_gpus(2, [&](Communicator& group) {
    Tensor tensor = filled(group, 0);
    if (group.rank() == 1) {
      launch_fill(tensor, 1);
      emulator().launch(1, nullptr, [&] { ++finished_kernels; });
    }
    expect_success(group.barrier());
    EXPECT_EQ(finished_kernels, 1);
  });
}

TEST_F(GpuGroup, ABarrierCompletesAfterEarlierOperations) {
  run_on_gpus(2, [&](Communicator& group) {
    Tensor tensor = filled(group, 1);
    emulator().set_network_delay(kSlowKernel);
    Work broadcast = group.broadcast(tensor, 0);
    expect_success(group.barrier());
    EXPECT_TRUE(broadcast.done());
  });
  emulator().set_network_delay({});
}

TEST_F(GpuGroup, ALargerScratchBufferReplacesSmallerBuffers) {
  run_on_gpus(1, [](Communicator& group) {
    Tensor whole = filled(group, 1, 1 << 20);
    wait_for_background(std::chrono::seconds(60));
    std::uint64_t before = emulator().host_wide_memory_in_use();
    for (std::int64_t rows : {64, 128, 256, 512, 64})
      expect_success(
          group.all_reduce(whole.reshape({512, -1}).slice(0, 0, rows).slice(1, 0, 1024), ReduceOp::sum));
    EXPECT_TRUE(becomes_true([&] { return emulator().host_wide_memory_in_use() == before + (2 << 20); }));
  });
}

// The emulator reports a violation if two ranks launch in different orders.
TEST_F(GpuGroup, AllCommunicatorsLaunchInCallOrder) {
  run_on_gpus(3, [](Communicator& group) {
    auto first = copy_of(group);
    auto second = copy_of(group);
    Tensor tensor = filled(group, 1);
    Tensor received = filled(group, 0);
    for (int round = 0; round < 200; ++round) {
      Work one = first->all_reduce(tensor, ReduceOp::max);
      Work two = second->all_reduce(tensor, ReduceOp::min);
      Work ring = group.send_recv(tensor, (group.rank() + 1) % 3, received, (group.rank() + 2) % 3);
      for (const Work& work : {one, two, ring}) expect_success(work);
    }
    EXPECT_EQ(last_of(received), 1);
  });
}

// Rank 0 is in both subgroups, like a rank that prefetches parameters during a tensor-parallel layer.
TEST_F(GpuGroup, ACollectiveOvertakesThatOfAnotherGroupUnlessTheyShareElements) {
  std::atomic<bool> has_overtaken = false;
  run_on_gpus(3, [&](Communicator& group) {
    auto slow = std::make_shared<SubGroup>();
    auto fast = std::make_shared<SubGroup>();
    expect_success(group.split(group.rank() == 1 ? -1 : 0, 0, slow));
    expect_success(group.split(group.rank() == 2 ? -1 : 0, 0, fast));
    Tensor shared = filled(group, 1);
    Tensor separate = filled(group, 1);
    std::optional<BlockedKernel> stuck;
    if (group.rank() == 2) stuck.emplace(2);
    std::vector<Work> works;
    if (slow->communicator) works.push_back(slow->communicator->all_reduce(shared, ReduceOp::sum));
    if (fast->communicator) {
      expect_success(fast->communicator->all_reduce(separate, ReduceOp::sum, std::chrono::seconds(30)));
      works.push_back(fast->communicator->all_reduce(shared, ReduceOp::sum));
      expect_success(fast->communicator->launched());
    }
    if (group.rank() == 0) has_overtaken = true;
    EXPECT_TRUE(becomes_true([&] { return has_overtaken.load(); }));
    wait_until_settled(group);
    stuck.reset();
    for (const Work& work : works) expect_success(work);
    EXPECT_EQ(last_of(shared), group.rank() == 2 ? 2 : 3);
  });
}

// A rank that is late by more than the wait for the other half causes two launches, hence the margin.
TEST_F(GpuGroup, AHopOfARingIsOneLaunch) {
  constexpr int kRanks = 3, kHops = 30;
  std::int64_t before = emulator().counters().nccl_launches;
  run_on_gpus(kRanks, [](Communicator& group) {
    Tensor held = filled(group, static_cast<float>(group.rank()));
    Tensor received = filled(group, -1);
    for (int hop = 0; hop < kHops; ++hop) {
      expect_success(
          group.send_recv(held, (group.rank() + 1) % kRanks, received, (group.rank() + 2) % kRanks));
      std::swap(held, received);
    }
    EXPECT_EQ(last_of(held), group.rank());
  });
  EXPECT_LT(emulator().counters().nccl_launches - before, kRanks * kHops * 3 / 2);
}

// The backward pass of ring attention has two exchanges in flight.
TEST_F(GpuGroup, TwoExchangesInFlightKeepTheirData) {
  run_on_gpus(3, [](Communicator& group) {
    int next = (group.rank() + 1) % 3, previous = (group.rank() + 2) % 3;
    std::array own = {filled(group, static_cast<float>(group.rank())),
                      filled(group, static_cast<float>(group.rank() + 10))};
    std::array received = {filled(group, -1), filled(group, -1)};
    for (int round = 0; round < 50; ++round) {
      for (const Work& work : {group.send_recv(own[0], next, received[0], previous),
                               group.send_recv(own[1], next, received[1], previous)})
        expect_success(work);
    }
    EXPECT_EQ(last_of(received[0]), previous);
    EXPECT_EQ(last_of(received[1]), previous + 10);
  });
}

TEST_F(GpuGroup, AHalfDoesNotWaitForeverForTheOtherHalf) {
  run_on_gpus(3, [](Communicator& group) {
    Tensor own = filled(group, static_cast<float>(group.rank()));
    Tensor received = filled(group, -1);
    for (int round = 0; round < 3; ++round) {
      if (group.rank() == 0) expect_success(group.send_recv(own, 1, received, 2));
      if (group.rank() == 1) {
        expect_success(group.send_recv(own, 2, received, 0));
        expect_success(group.send(own, 2));
      }
      if (group.rank() == 2) {
        for (int i = 0; i < 2; ++i) expect_success(group.recv(received, 1));
        expect_success(group.send(own, 0));
      }
    }
    EXPECT_EQ(last_of(received), (group.rank() + 2) % 3);
  });
}

TEST_F(GpuGroup, OppositeCallOrdersTimeOutWithAnExplanation) {
  std::atomic<int> explained = 0;
  run_on_gpus(2, [&](Communicator& group) {
    auto other = copy_of(group);
    Tensor tensor = filled(group, 1);
    Communicator& first = group.rank() == 0 ? group : *other;
    Communicator& second = group.rank() == 0 ? *other : group;
    std::chrono::seconds timeout(1);
    for (const Work& work : {first.all_reduce(tensor, ReduceOp::sum, timeout),
                             second.all_reduce(tensor, ReduceOp::sum, timeout)}) {
      EXPECT_FALSE(work.wait());
      explained += contains(text_of(work.wait()), "different groups in the same order") ? 1 : 0;
    }
  });
  EXPECT_GT(explained, 0);
}

TEST_F(GpuGroup, RepeatedOperationsAllocateNothingAndCopyNothingToTheHost) {
  std::barrier<> ranks(2);
  gpu_emulator::Counters before;
  run_on_gpus(2, [&](Communicator& group) {
    Tensor whole = filled(group, 1, 200'000);
    Tensor strided = whole.slice(0, 0, 200'000, 2);
    Tensor received = filled(group, 0, 200'000).slice(0, 0, 200'000, 2);
    auto step = [&] {
      expect_success(group.all_reduce(whole, ReduceOp::max));
      expect_success(group.all_reduce(strided, ReduceOp::max));
      expect_success(group.all_to_all(whole, whole));
      expect_success(group.send_recv(strided, 1 - group.rank(), received, 1 - group.rank()));
    };
    for (int i = 0; i < 2; ++i) step();
    wait_for_background(std::chrono::seconds(60));
    ranks.arrive_and_wait();
    if (group.rank() == 0) before = emulator().counters();
    ranks.arrive_and_wait();
    for (int i = 0; i < 10; ++i) step();
    ranks.arrive_and_wait();
    gpu_emulator::Counters after = emulator().counters();
    ranks.arrive_and_wait();
    EXPECT_EQ(after.allocation_calls, before.allocation_calls);
    EXPECT_EQ(after.bytes_to_host + after.bytes_to_device, before.bytes_to_host + before.bytes_to_device);
    EXPECT_EQ(after.allocations, before.allocations);
  });
  EXPECT_TRUE(becomes_true([] { return emulator().host_wide_memory_in_use() == 0; }));
}

// Freeing the first tensor waits for the blocked kernel.
TEST_F(GpuGroup, FreeingATensorDoesNotDelayLaterOperations) {
  run_on_gpus(2, [](Communicator& group) {
    Tensor dropped = filled(group, 1);
    Tensor kept = filled(group, 1);
    BlockedKernel unrelated(group.device().index, emulator().create_stream(group.device().index));
    BlockedKernel producer(group.device().index);
    Work work = group.all_reduce(std::exchange(dropped, {}), ReduceOp::sum);
    producer.release();  // The operation now has the only view.
    expect_success(work);
    expect_success(group.all_reduce(kept, ReduceOp::sum));
  });
}

TEST_F(GpuGroup, ARankThatLeavesFlushesItsData) {
  auto before = emulator().counters();
  emulator().set_network_delay(kSlowKernel);
  run_on_gpus(3, [](Communicator& group) {
    auto part = copy_of(group);
    Tensor tensor = filled(group, group.rank() == 0 ? 9 : 0);
    expect_success(part->broadcast(tensor, 0));
    group.leave(Error(ErrorKind::cancelled, "the rank has left"));
    EXPECT_EQ(last_of(tensor), 9);
  });
  emulator().set_network_delay({});
  EXPECT_EQ(emulator().counters().communicators_finalized - before.communicators_finalized, 6);
  EXPECT_EQ(emulator().counters().communicators_aborted, before.communicators_aborted);
}

TEST_F(GpuGroup, ADeadRankAbortsAKernelThatWaitsForIt) {
  std::atomic<bool> has_failed = false;
  run_on_gpus(2, [&](Communicator& group) {
    Tensor tensor = filled(group, 1);
    std::optional<BlockedKernel> stuck;
    if (group.rank() == 1) stuck.emplace(1);
    Work work = group.all_reduce(tensor, ReduceOp::sum);
    expect_success(group.launched());
    if (group.rank() == 1) {
      EXPECT_TRUE(becomes_true([&] { return has_failed.load(); }));
      group.abort(Error(ErrorKind::cancelled, "the test is over"));
      return;
    }
    group.lose(1, Error(ErrorKind::actor_died, "rank 1 was killed"));
    expect_failure(work, ErrorKind::actor_died, "rank 1 was killed");
    has_failed = true;
  });
  EXPECT_TRUE(becomes_true([] { return emulator().host_wide_memory_in_use() == 0; }));
}

// The ranks form a line, so the middle rank can learn of a death only by watching the victim itself.
TEST_F(GpuGroup, ADeadPeerOfEitherHalfAbortsTheKernelOfAnExchange) {
  constexpr int kRanks = 5, kMiddle = 2;
  for (int round = 0; round < 12; ++round) {  // The order of the halves in their kernel varies.
    int victim = round % 2 == 0 ? kMiddle - 1 : kMiddle + 1;
    std::atomic<bool> has_failed = false;
    std::latch all_are_ready(kRanks);
    run_on_gpus(kRanks, [&](Communicator& group) {
      int rank = group.rank();
      Tensor own = filled(group, 1);
      Tensor received = filled(group, 0);
      auto pass_on = [&] {
        if (rank == 0) return group.send(own, 1);
        if (rank == kRanks - 1) return group.recv(received, rank - 1);
        return group.send_recv(own, rank + 1, received, rank - 1);
      };
      expect_success(pass_on());  // The first messages of two ranks never share a kernel.
      std::optional<BlockedKernel> stuck;
      if (rank == victim) stuck.emplace(victim);
      all_are_ready.arrive_and_wait();
      Work work = pass_on();
      if (rank != kMiddle) {
        EXPECT_TRUE(becomes_true([&] { return has_failed.load(); }));
        group.abort(Error(ErrorKind::cancelled, "the test is over"));
        return;
      }
      expect_success(group.launched());
      group.lose(victim, Error(ErrorKind::actor_died, "the peer was killed"));
      expect_failure(work, ErrorKind::actor_died, "the peer was killed");
      has_failed = true;
    });
  }
}

// Rank 0 combines the inputs in the emulator. Its aborted kernel sends rank 1 a result without rank 2's
// input.
TEST_F(GpuGroup, AnOperationThatAPeerAbortedFailsAlthoughItsKernelFinishes) {
  std::atomic<bool> has_ended = false;
  run_on_gpus(3, [&](Communicator& group) {
    Tensor tensor = filled(group, 1);
    std::optional<BlockedKernel> stuck;
    if (group.rank() == 2) stuck.emplace(2);
    Work work = group.all_reduce(tensor, ReduceOp::sum);
    expect_success(group.launched());
    if (group.rank() == 0) {
      wait_until_settled(group);
      group.abort(Error(ErrorKind::cancelled, "rank 0 gives up"));
    }
    if (group.rank() == 2) {
      EXPECT_TRUE(becomes_true([&] { return has_ended.load(); }));
      stuck.reset();
    }
    EXPECT_FALSE(work.wait());
    if (group.rank() == 1) has_ended = true;
  });
}

TEST_F(GpuGroup, ARelayForwardsTheTensorThatItReceives) {
  std::latch later_ranks(2);
  run_on_gpus(3, [&](Communicator& group) {
    Tensor tensor = filled(group, group.rank() == 0 ? 6 : 0);
    std::vector<Work> works;
    if (group.rank() == 0) later_ranks.wait();
    if (group.rank() > 0) works.push_back(group.recv(tensor, group.rank() - 1));
    if (group.rank() < 2) works.push_back(group.send(tensor, group.rank() + 1));
    wait_until_settled(group);
    if (group.rank() > 0) later_ranks.count_down();
    for (const Work& work : works) expect_success(work);
    EXPECT_EQ(last_of(tensor), 6);
  });
}

// The copy that unpacks the result is queued behind the kernel.
TEST_F(GpuGroup, NothingWritesToATensorAfterItsOperationHasFailed) {
  run_on_gpus(1, [](Communicator& group) {
    Tensor tensor = filled(group, 1);
    launch_fill(tensor, 2);
    Work work = group.all_reduce(tensor.slice(0, 1, 1000, 2), ReduceOp::sum);
    expect_success(group.launched());
    group.abort(Error(ErrorKind::cancelled, "aborted"));
    (void)work.wait();
    void* other = emulator().create_stream(0);
    launch_fill(tensor, 3, other, {});
    emulator().synchronize(0, other);
    EXPECT_TRUE(group.block_current_stream());
    EXPECT_EQ(last_of(tensor), 3);
  });
}

TEST_F(GpuGroup, AHungKernelTimesOutAndItsTensorIsKept) {
  run_on_gpus(1, [](Communicator& group) {
    auto owner =
        std::make_shared<Tensor>(*(*Devices::get())->memory().empty(group.device(), DType::f32, {1000}));
    std::weak_ptr<Tensor> watched = owner;
    Tensor tensor = Tensor::over(owner->data(), DType::f32, {1000}, {1}, group.device(), owner);
    owner.reset();
    emulator().hang(0, true);
    Work work = group.all_reduce(std::exchange(tensor, {}), ReduceOp::sum, std::chrono::seconds(1));
    expect_failure(work, ErrorKind::deadline_exceeded, "timed out");
    wait_for_background(std::chrono::milliseconds(100));
    EXPECT_FALSE(watched.expired());
    emulator().hang(0, false);
    EXPECT_TRUE(becomes_true([&] { return watched.expired(); }));
  });
}

TEST_F(GpuGroup, NoMemoryForAPackedCopyIsATypedError) {
  run_on_gpus(1, [](Communicator& group) {
    Tensor strided = filled(group, 1).slice(0, 0, 1000, 2);
    emulator().fail_next(gpu_emulator::Call::allocate, 1);
    expect_failure(group.all_reduce(strided, ReduceOp::sum), ErrorKind::device_memory_exceeded,
                   "not contiguous");
  });
}

// These faults are permanent, so each test has a process of its own.
class GpuGroupDeathTest : public GpuGroup {
 protected:
  static void expect_fault(const std::function<void()>& inject, const std::string& text) {
    auto scenario = [&] {
      run_on_gpus(2, [&](Communicator& group) {
        Tensor tensor = filled(group, 1);
        std::optional<BlockedKernel> stuck;
        if (group.rank() == 1) stuck.emplace(1);
        Work work = group.all_reduce(tensor, ReduceOp::sum);
        expect_success(group.launched());
        if (group.rank() == 1) inject();
        stuck.reset();
        expect_failure(work, ErrorKind::unavailable, group.rank() == 1 ? text : "connection to rank 1");
      });
      std::_Exit(HasFailure() ? 1 : 0);
    };
    GTEST_FLAG_SET(death_test_style, "threadsafe");
    EXPECT_EXIT(scenario(), testing::ExitedWithCode(0), "");
  }
};

// The emulator reports a violation if the communicators then use separate streams.
TEST_F(GpuGroupDeathTest, CommunicatorsShareAStreamIfNcclDoesNotOrderThem) {
  auto scenario = [](const char* variable, const char* value) {
    ::setenv(variable, value, 1);
    run_on_gpus(2, [](Communicator& group) {
      auto other = copy_of(group);
      Tensor tensor = filled(group, 0);
      launch_fill(tensor, 1);
      for (const Work& work :
           {group.all_reduce(tensor, ReduceOp::sum), other->all_reduce(tensor, ReduceOp::sum)})
        expect_success(work);
      EXPECT_EQ(last_of(tensor), 4);
    });
    std::_Exit(HasFailure() ? 1 : 0);
  };
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(scenario("TROUPE_EMULATOR_NCCL", "22501"), testing::ExitedWithCode(0), "");
  EXPECT_EXIT(scenario("NCCL_LAUNCH_ORDER_IMPLICIT", "0"), testing::ExitedWithCode(0), "");
}

// The emulator reports a violation if the communicator's thread exits first.
TEST_F(GpuGroupDeathTest, TheLaunchingThreadOutlivesTheAbortOfItsCall) {
  auto scenario = [] {
    ::setenv("TROUPE_EMULATOR_NCCL_START_MS", "600000", 1);
    for (int round = 0; round < 20; ++round) {
      Meeting meeting(1);
      {
        Communicator group({.token = test_token(), .device = Device::cuda(0)}, meeting.exchange(0));
        group.connect();
        EXPECT_TRUE(becomes_true([] { return emulator().counters().communicators == 1; }));
      }
      EXPECT_TRUE(becomes_true([] { return !gpu_groups_are_closing(); }));
    }
    std::_Exit(HasFailure() ? 1 : 0);
  };
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(scenario(), testing::ExitedWithCode(0), "");
}

TEST_F(GpuGroupDeathTest, ALostGpuFailsAllRanks) {
  expect_fault([] { emulator().lose_gpu(1); }, "unspecified launch failure");
}

TEST_F(GpuGroupDeathTest, AnXidErrorFailsAllRanks) {
  expect_fault([] { emulator().raise_xid(1, 48); }, "uncorrectable ECC error");
}

}  // namespace
}  // namespace troupe::test
