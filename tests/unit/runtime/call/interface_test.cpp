// Methods found by name between two builds.
#include "runtime/call/interface.h"

#include <gtest/gtest.h>

#include "core/os/affinity.h"
#include "runtime/agent/cpu_slots.h"

namespace troupe {
namespace {

const ClassInterface kOld{"ledger",
                          {{"add", "int32", "int64"}, {"total", "", "int64"}, {"add", "text", "int64"}}};
const ClassInterface kNew{"ledger",
                          {{"total", "", "int64"},
                           {"rename", "text", "nothing"},
                           {"add", "text", "int64"},
                           {"add", "int64", "int64"}}};
constexpr MethodMap::Names kNames{"this program", "the other"};

TEST(MethodMap, FindsMethodsByNameAndStructure) {
  MethodMap map(kOld, kNew, kNames);
  EXPECT_EQ(*map(1), 0);
  EXPECT_EQ(*map(2), 2);
  auto changed = map(0);
  ASSERT_FALSE(changed);
  EXPECT_EQ(changed.error().kind, ErrorKind::mismatch);
  EXPECT_EQ(changed.error().message,
            "the method add of class ledger takes (int32) in this program and (text) in the other");
  auto gone = MethodMap(kNew, kOld, kNames)(1);
  ASSERT_FALSE(gone);
  EXPECT_EQ(gone.error().message,
            "the method rename of class ledger does not exist in the other, which has add, total, add");
  EXPECT_FALSE(map(3)) << "there is none of that number";
}

TEST(MethodMap, InterfaceListsRoundTrip) {
  std::string text = encode_interfaces({kOld, kNew});
  auto again = decode_interfaces(std::as_bytes(std::span(text)));
  ASSERT_TRUE(again);
  ASSERT_EQ(again->size(), 2u);
  EXPECT_EQ((*again)[1].methods, kNew.methods);
  EXPECT_FALSE(decode_interfaces(std::as_bytes(std::span(text)).first(text.size() - 3)));
}

TEST(CpuSlots, PrefersFreeCpusToAdjacentOnes) {
  CpuSlots slots({0, 1, 2, 3});
  slots.adopt({1, 3, 64}, Resources::kOne);
  EXPECT_EQ(slots.take(2), (std::vector{0, 2}));
}

TEST(CpuSlots, AssignsAdjacentLeastUsedCpus) {
  CpuSlots slots({0, 1, 2, 3, 8, 9});
  EXPECT_EQ(slots.take(2), (std::vector{0, 1}));
  EXPECT_EQ(slots.take(3), (std::vector{2, 3, 8}));
  EXPECT_EQ(slots.take(1), (std::vector{9}));
  slots.give_back({2, 3, 8});
  EXPECT_EQ(slots.take(2), (std::vector{2, 3}));
  EXPECT_EQ(slots.take(9).size(), 6u) << "all there are";
  EXPECT_TRUE(slots.take(0).empty());
  EXPECT_EQ(parse_cpu_list(cpu_list({0, 3, 12})), (std::vector{0, 3, 12}));
  EXPECT_EQ(parse_cpu_list("1,x,,5"), (std::vector{1, 5}));
}

}  // namespace
}  // namespace troupe
