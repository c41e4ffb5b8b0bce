// Sends and receives that all ranks start before they wait, in any order, size and direction.
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <ctime>
#include <map>
#include <random>

#include "core/base/clock.h"
#include "tests/unit/runtime/group/world.h"

namespace troupe::test {
namespace {

using std::chrono::milliseconds;

// The elements encode the sender, the receiver and the message's number.
Tensor message(int from, int to, int number, std::int64_t count) {
  std::vector<std::int32_t> values(static_cast<std::size_t>(count));
  std::int32_t first = from * 1'000'003 + to * 10'007 + number * 101;
  for (std::size_t i = 0; i < values.size(); ++i) values[i] = first + static_cast<std::int32_t>(i);
  return Tensor::from(std::move(values));
}

std::int64_t count_differences(const Tensor& got, const Tensor& expected) {
  Tensor packed = got.contiguous();
  auto a = packed.span<std::int32_t>(), b = expected.span<std::int32_t>();
  std::int64_t wrong = a.size() == b.size() ? 0 : 1;
  for (std::size_t i = 0; wrong == 0 && i < a.size(); ++i) wrong += a[i] == b[i] ? 0 : 1;
  return wrong;
}

Tensor zeroed_buffer(std::int64_t count) { return Tensor::zeros(DType::i32, {count}); }

void expect_good(const std::vector<Work>& works) {
  for (const Work& work : works) EXPECT_TRUE(work.wait()) << text_of(work.wait());
}

class Messages : public testing::TestWithParam<int> {};
INSTANTIATE_TEST_SUITE_P(Ranks, Messages, testing::Values(2, 3, 4, 8));

TEST_P(Messages, AllRanksSendFirstAroundTheRingBothWays) {
  run_ranks(GetParam(), [](Rank group) {
    int size = group.size(), me = group.rank(), right = (me + 1) % size, left = (me - 1 + size) % size;
    for (std::int64_t count : {0, 7, 5'000, 300'000}) {
      Tensor from_left = zeroed_buffer(count), from_right = zeroed_buffer(count);
      expect_good({group.send(message(me, right, 1, count), right),
                   group.send(message(me, left, 2, count), left), group.recv(from_left, left),
                   group.recv(from_right, right)});
      EXPECT_EQ(count_differences(from_left, message(left, me, 1, count)), 0) << count;
      EXPECT_EQ(count_differences(from_right, message(right, me, 2, count)), 0) << count;
    }
  });
}

TEST(MessagesOf64MiB, AllRanksSendFirstAroundARingOfEight) {
  run_ranks(8, [](Rank group) {
    int me = group.rank(), right = (me + 1) % 8, left = (me + 7) % 8;
    constexpr std::int64_t kCount = 16 << 20;
    Tensor in = zeroed_buffer(kCount);
    expect_good({group.send(message(me, right, 0, kCount), right), group.recv(in, left)});
    EXPECT_EQ(count_differences(in, message(left, me, 0, kCount)), 0);
  });
}

// Alternates large and small messages, and sends more than can be announced at once.
TEST_P(Messages, KeepTheirOrderBetweenTwoRanks) {
  run_ranks(GetParam(), [](Rank group) {
    int size = group.size(), me = group.rank(), right = (me + 1) % size, left = (me - 1 + size) % size;
    constexpr int kMessages = 100;
    auto count = [](int i) { return i % 3 == 0 ? 20'000 + i : i; };
    std::vector<Work> works;
    std::vector<Tensor> got;
    works.reserve(std::size_t{2} * kMessages);
    for (int i = 0; i < kMessages; ++i) works.push_back(group.send(message(me, right, i, count(i)), right));
    for (int i = 0; i < kMessages; ++i) {
      got.push_back(zeroed_buffer(count(i)));
      works.push_back(group.recv(got.back(), left));
    }
    expect_good(works);
    for (int i = 0; i < kMessages; ++i)
      EXPECT_EQ(count_differences(got[static_cast<std::size_t>(i)], message(left, me, i, count(i))), 0) << i;
  });
}

// Each rank starts its part of one random set of messages in a different order.
TEST_P(Messages, MayStartInAnyOrderBetweenAnyRanks) {
  struct One {
    int from, to, number;
    std::int64_t count;
  };
  for (unsigned seed = 0; seed < 10; ++seed) {
    run_ranks(GetParam(), [&](Rank group) {
      std::mt19937 same(seed), own(seed * 100 + static_cast<unsigned>(group.rank()));
      std::vector<One> mine;
      for (int i = 0; i < 200; ++i) {
        int from = static_cast<int>(same() % static_cast<unsigned>(group.size()));
        int to =
            (from + 1 + static_cast<int>(same() % static_cast<unsigned>(group.size() - 1))) % group.size();
        std::int64_t count = i % 10 == 0 ? 40'000 : same() % 50;
        if (from == group.rank() || to == group.rank()) mine.push_back({from, to, i, count});
      }
      // Messages with the same sender and receiver keep their order. The others are shuffled.
      std::vector<One> shuffled = mine;
      std::shuffle(shuffled.begin(), shuffled.end(), own);
      auto key = [](const One& one) { return std::pair(one.from, one.to); };
      std::map<std::pair<int, int>, std::vector<One>> in_order;
      for (const One& one : mine) in_order[key(one)].push_back(one);
      std::map<std::pair<int, int>, std::size_t> next;
      std::vector<Work> works;
      std::vector<std::pair<One, Tensor>> got;
      for (const One& place : shuffled) {
        const One& one = in_order[key(place)][next[key(place)]++];
        if (one.from == group.rank()) {
          works.push_back(group.send(message(one.from, one.to, one.number, one.count), one.to));
        } else {
          got.emplace_back(one, one.number % 2 == 0 ? zeroed_buffer(one.count)
                                                    : with_gaps(DType::i32, one.count).select(0, 0));
          works.push_back(group.recv(got.back().second, one.from));
        }
      }
      expect_good(works);
      for (auto& [one, tensor] : got)
        EXPECT_EQ(count_differences(tensor, message(one.from, one.to, one.number, one.count)), 0)
            << one.number;
    });
  }
}

TEST_P(Messages, InterleavedCollectivesKeepTheirOrder) {
  run_ranks(GetParam(), [](Rank group) {
    int size = group.size(), me = group.rank(), right = (me + 1) % size, left = (me - 1 + size) % size;
    for (std::int64_t count : {10, 50'000}) {
      Tensor in = zeroed_buffer(count), sum = Tensor::from(std::vector<std::int32_t>(1, me));
      // The collective uses the received data, so the message must complete before the collective starts.
      std::vector<Work> works{group.send(message(me, right, 0, count), right), group.recv(in, left),
                              group.all_reduce(in, ReduceOp::max), group.all_reduce(sum, ReduceOp::sum)};
      Tensor second = zeroed_buffer(count);
      works.push_back(group.recv(second, right));
      works.push_back(group.send(in, left));
      expect_good(works);
      std::int32_t largest = 0;
      for (int r = 0; r < size; ++r)
        largest = std::max(largest, message(r, (r + 1) % size, 0, count).span<std::int32_t>()[0]);
      EXPECT_EQ(in.span<std::int32_t>()[0], largest);
      EXPECT_EQ(count_differences(second, in), 0);
      EXPECT_EQ(sum.span<std::int32_t>()[0], size * (size - 1) / 2);
    }
  });
}

// The operations run on the communicator's thread, on the waiting thread, and on both alternately.
TEST_P(Messages, ManySmallOperationsRunBackToBack) {
  run_ranks(GetParam(), [](Rank group) {
    int size = group.size(), me = group.rank(), right = (me + 1) % size, left = (me - 1 + size) % size;
    std::mt19937 random(static_cast<unsigned>(me));
    for (int who : {0, 1, 2}) {
      for (int i = 0; i < (tests_run_on_gpus() ? 100 : 2000); ++i) {
        Tensor in = zeroed_buffer(5), sum = Tensor::from(std::vector<std::int32_t>(1, i));
        std::vector<Work> works{group.send_recv(message(me, right, i, 5), right, in, left)};
        if (i % 3 == 0) works.push_back(group.all_reduce(sum, ReduceOp::sum));
        for (const Work& work : works)
          if (who == 1 || (who == 2 && random() % 2 == 0)) group.help(work, 0);
        expect_good(works);
        ASSERT_EQ(count_differences(in, message(left, me, i, 5)), 0) << i;
        ASSERT_EQ(sum.span<std::int32_t>()[0], i % 3 == 0 ? size * i : i);
      }
    }
  });
}

// Large operations, deadlines and aborts while waiting threads run the small operations.
TEST_P(Messages, AHelpingWaiterLeavesOtherWorkToTheCommunicatorThread) {
  run_ranks(GetParam(), [](Rank group) {
    int size = group.size(), me = group.rank(), right = (me + 1) % size, left = (me - 1 + size) % size;
    for (int i = 0; i < 50; ++i) {
      std::int64_t count = i % 5 == 0 ? 300'000 : 10;
      Tensor in = zeroed_buffer(count), sum = message(0, 0, 0, count);
      std::vector<Work> works{group.send(message(me, right, i, count), right), group.recv(in, left),
                              group.all_reduce(sum, ReduceOp::sum), group.barrier()};
      group.help(works[static_cast<std::size_t>(i % 4)], 0);
      expect_good(works);
      EXPECT_EQ(count_differences(in, message(left, me, i, count)), 0) << i;
      EXPECT_EQ(sum.span<std::int32_t>()[1], size);
    }
    Work stuck = me == 0 ? group.recv(zeroed_buffer(1), right) : group.barrier();
    group.help(stuck, steady_ns() + 1'000'000);  // It must return.
    EXPECT_FALSE(stuck.done());
    group.abort(Error(ErrorKind::cancelled, "enough"));
    group.help(stuck, 0);
    EXPECT_EQ(stuck.wait().error().message, "enough");
  });
}

TEST(SendRecv, TransfersInBothDirectionsAtOnce) {
  run_ranks(4, [](Rank group) {
    int me = group.rank(), right = (me + 1) % 4, left = (me + 3) % 4;
    for (std::int64_t count : {0, 7, 300'000}) {
      Tensor in = zeroed_buffer(count);
      expect_good({group.send_recv(message(me, right, 0, count), right, in, left)});
      EXPECT_EQ(count_differences(in, message(left, me, 0, count)), 0) << count;
      // The peer calls send and recv separately.
      Tensor back = zeroed_buffer(count);
      int other = me ^ 1;
      if (me % 2 == 0) {
        expect_good({group.send_recv(message(me, other, 1, count), other, back, other)});
      } else {
        expect_good({group.recv(back, other)});
        expect_good({group.send(message(me, other, 1, count), other)});
      }
      EXPECT_EQ(count_differences(back, message(other, me, 1, count)), 0) << count;
      // The send buffer overlaps the receive buffer. Then the rank sends to itself.
      Tensor shifted = message(me, right, 2, count + 1);
      expect_good({group.send_recv(shifted.slice(0, 0, count), right, shifted.slice(0, 1, count + 1), left)});
      EXPECT_EQ(count_differences(shifted.slice(0, 1, count + 1), message(left, me, 2, count)), 0) << count;
      expect_good({group.send_recv(shifted.slice(0, 1, count + 1), me, shifted.slice(0, 0, count), me)});
      EXPECT_EQ(count_differences(shifted.slice(0, 0, count), message(left, me, 2, count)), 0) << count;
    }
    auto wrong = group.send_recv(zeroed_buffer(2), me, zeroed_buffer(3), me).wait();
    EXPECT_EQ(wrong.error().kind, ErrorKind::invalid_argument) << text_of(wrong);
    EXPECT_TRUE(group.barrier().wait());
  });
}

void expect_error(const Work& work, const std::vector<std::string>& parts) {
  auto result = work.wait();
  ASSERT_FALSE(result);
  EXPECT_EQ(result.error().kind, ErrorKind::invalid_argument);
  for (const std::string& part : parts) EXPECT_TRUE(contains(text_of(result), part)) << text_of(result);
}

// Each side's error names both calls. Other operations in progress and the group continue.
TEST_P(Messages, AMismatchDoesNotAffectOtherMessages) {
  run_ranks(GetParam(), [](Rank group) {
    int size = group.size(), me = group.rank(), right = (me + 1) % size, left = (me - 1 + size) % size;
    for (std::int64_t count : {10, 50'000}) {
      Tensor before = zeroed_buffer(count), after = zeroed_buffer(count);
      Work sent = group.send(message(me, right, 0, count), right),
           wrong = group.send(zeroed_buffer(count), right), undefined = group.send(Tensor(), right),
           last = group.send(message(me, right, 3, count), right);
      expect_good({group.recv(before, left)});
      auto texts = [&](int from, int to) {
        return std::vector<std::string>{
            "rank " + std::to_string(from) + " sends " + std::to_string(count) + " elements of i32",
            "rank " + std::to_string(to) + " receives " + std::to_string(count + 1) + " of f32"};
      };
      expect_error(group.recv(Tensor::zeros(DType::f32, {count + 1}), left), texts(left, me));
      expect_error(wrong, texts(me, right));
      std::string why = " called send, and its input tensor is undefined";
      expect_error(group.recv(zeroed_buffer(count), left), {"rank " + std::to_string(left) + why});
      expect_error(undefined, {"rank " + std::to_string(me) + why});
      expect_good({group.recv(after, left), last, sent});
      EXPECT_EQ(count_differences(before, message(left, me, 0, count)), 0);
      EXPECT_EQ(count_differences(after, message(left, me, 3, count)), 0);
    }
  });
}

// One of several messages has no counterpart. It fails at the deadline with an error that identifies it.
TEST(MessagesDeadline, NamesTheRankThatDidNotCall) {
  run_ranks(3, [](Rank group) {
    ASSERT_TRUE(group.barrier().wait());
    Tensor some = zeroed_buffer(100'000);
    if (group.rank() == 1) expect_good({group.recv(some, 0)});
    if (group.rank() != 0) {
      EXPECT_FALSE(group.barrier().wait());  // until rank 0 has given up
      return;
    }
    Work good = group.send(some, 1), stuck = group.recv(some, 1, milliseconds(1000));
    expect_good({good});
    auto result = stuck.wait();
    ASSERT_FALSE(result);
    EXPECT_EQ(result.error().kind, ErrorKind::deadline_exceeded) << text_of(result);
    EXPECT_TRUE(contains(text_of(result), "recv #1 of a group")) << text_of(result);
    EXPECT_TRUE(contains(text_of(result), "while rank 0 waited for rank 1")) << text_of(result);
  });
}

// A message to or from a lost rank fails with the reason, and the waiting ranks use no CPU meanwhile. On
// GPUs, some of these delays fall between the agreement on the first message and its launch.
TEST(MessagesLost, AFirstReceiveFailsWheneverItsSenderGivesUp) {
  for (int delay = 0; delay < 1500; delay += 25) {
    run_ranks(2, [&](Rank group) {
      ASSERT_TRUE(group.barrier().wait());
      if (group.rank() == 0) {
        Work sent = group.send(message(0, 1, 0, 100), 1);
        std::this_thread::sleep_for(std::chrono::microseconds(delay));
        group.abort(Error(ErrorKind::cancelled, "the sender gives up"));
        return;
      }
      auto result = group.recv(zeroed_buffer(100), 0).wait();
      EXPECT_TRUE(result || result.error().kind != ErrorKind::deadline_exceeded) << text_of(result);
    });
  }
}

TEST(MessagesLost, FailWithTheReasonAndNoRankSpins) {
  std::atomic<int> waiting{0};
  std::atomic<std::int64_t> used{0};
  run_ranks(4, [&](Rank group) {
    int me = group.rank();
    ASSERT_TRUE(group.barrier().wait());
    if (me == 3) {
      while (waiting < 3) std::this_thread::sleep_for(milliseconds(1));
      std::clock_t before = std::clock();
      std::this_thread::sleep_for(milliseconds(500));
      used = (std::clock() - before) * 1000 / CLOCKS_PER_SEC;
      return;  // drops its communicator
    }
    std::vector<Work> works;
    for (int other = 0; other < 4; ++other)
      if (other != me) works.push_back(group.recv(zeroed_buffer(100'000), other));
    ++waiting;
    for (Work& work : works) {
      auto result = work.wait();
      ASSERT_FALSE(result);
      EXPECT_EQ(result.error().kind, ErrorKind::unavailable) << text_of(result);
    }
  });
  EXPECT_LT(used, 400) << "milliseconds of processor time, of 500";
}

}  // namespace
}  // namespace troupe::test
