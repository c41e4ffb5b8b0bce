// All-reduces over several hosts, which are different loopback addresses here.
#include "runtime/group/host_hierarchy.h"

#include <gtest/gtest.h>

#include <thread>

#include "tests/unit/runtime/group/world.h"

namespace troupe::test {
namespace {

TEST(HostHierarchy, NeedsEqualHostsAndAnOptInForFloats) {
  EXPECT_FALSE(HostHierarchy::of({"-a", "-a"}, 0));
  EXPECT_FALSE(HostHierarchy::of({"-a", "-b"}, 0));
  EXPECT_FALSE(HostHierarchy::of({"-a", "-a", "-b"}, 0));
  EXPECT_FALSE(HostHierarchy::of({"-a", "-a", "-b", ""}, 0));
  HostHierarchy partly = HostHierarchy::of({"+a", "+a", "+b", "-b"}, 0).value();
  EXPECT_TRUE(partly.applies_to(DType::i64, 1 << 20));
  EXPECT_FALSE(partly.applies_to(DType::f32, 1 << 20));
  EXPECT_TRUE(HostHierarchy::of({"+a", "+a", "+b", "+b"}, 0).value().applies_to(DType::f32, 1 << 20));
}

TEST(HostHierarchy, ReducesLikeOneRing) {
  constexpr int kRanks = 6;
  constexpr std::int64_t kCount = 200'003;
  Watchdog watchdog;
  for (int hosts : {2, 3}) {
    Meeting meeting(kRanks);
    std::vector<std::jthread> threads;
    threads.reserve(kRanks);
    for (int rank = 0; rank < kRanks; ++rank) {
      threads.emplace_back([&, rank] {
        CommunicatorOptions options;
        options.rank = rank;
        options.size = kRanks;
        options.host = "127.0.0." + std::to_string(1 + rank % hosts);
        options.token = test_token();
        Communicator group(options, meeting.exchange(rank));
        ASSERT_EQ(text_of(group.connect().wait()), "");
        for (auto [op, factor] : {std::pair(ReduceOp::sum, 21), {ReduceOp::max, 6}}) {
          Tensor tensor = Tensor::empty(DType::i64, {kCount});
          std::span<std::int64_t> values = tensor.span<std::int64_t>();
          for (std::int64_t i = 0; i < kCount; ++i) values[i] = i * (rank + 1);
          ASSERT_EQ(text_of(group.all_reduce(tensor, op).wait()), "");
          for (std::int64_t i = 0; i < kCount; ++i) ASSERT_EQ(values[i], i * factor);
        }
        EXPECT_EQ(text_of(group.barrier().wait()), "");
      });
    }
  }
}

}  // namespace
}  // namespace troupe::test
