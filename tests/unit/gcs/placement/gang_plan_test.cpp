#include "gcs/placement/gang_plan.h"

#include <gtest/gtest.h>

#include <deque>
#include <map>
#include <random>
#include <set>

#include "tests/unit/gcs/amounts.h"

namespace troupe::gcs {
namespace {

class GangPlanTest : public ::testing::Test {
 protected:
  NodeSlots& add(const Resources& total, std::uint32_t live = 0) {
    NodeSlots& slots = slots_.emplace_back(total);
    hosts_.push_back({{hosts_.size() + 1}, &slots, live});
    return slots;
  }
  // Returns the bundle count per node, or nothing if they do not fit. Checks that the plan can be reserved.
  std::map<std::uint64_t, int> plan(const std::vector<Resources>& bundles, Strategy strategy) {
    auto nodes = plan_gang(hosts_, bundles, strategy);
    std::map<std::uint64_t, int> count;
    if (!nodes) return count;
    EXPECT_EQ(nodes->size(), bundles.size());
    auto trial = slots_;
    for (std::size_t i = 0; i < bundles.size(); ++i) {
      auto& slots = trial[(*nodes)[i].value - 1];
      EXPECT_TRUE(slots.fits(bundles[i]));
      if (slots.fits(bundles[i])) slots.take(bundles[i]);
      ++count[(*nodes)[i].value];
    }
    return count;
  }
  std::deque<NodeSlots> slots_;
  std::vector<Host> hosts_;
};

using Count = std::map<std::uint64_t, int>;

TEST_F(GangPlanTest, PackUsesFewNodesAndKeepsIdleNodesFree) {
  add(amounts(8, 8));
  add(amounts(8, 8)).take(amounts(0, 5));
  add(amounts(8, 8)).take(amounts(0, 6));
  EXPECT_EQ(plan({amounts(1, 1)}, Strategy::pack), (Count{{3, 1}}));
  EXPECT_EQ(plan({3, amounts(1, 1)}, Strategy::pack), (Count{{2, 3}}));
  EXPECT_EQ(plan({10, amounts(0, 1)}, Strategy::pack), (Count{{1, 8}, {3, 2}}));
  EXPECT_EQ(plan({13, amounts(0, 1)}, Strategy::pack), (Count{{1, 8}, {2, 3}, {3, 2}}));
  EXPECT_EQ(plan({14, amounts(0, 1)}, Strategy::pack), Count{});
}

TEST_F(GangPlanTest, AdjacentBundlesGetAdjacentNodes) {
  for (int i = 0; i < 2; ++i) add(amounts(0, 2));
  auto nodes = plan_gang(hosts_, {4, amounts(0, 1)}, Strategy::pack);
  ASSERT_TRUE(nodes);
  EXPECT_EQ((*nodes)[0], (*nodes)[1]);
  EXPECT_EQ((*nodes)[2], (*nodes)[3]);
}

TEST_F(GangPlanTest, SpreadUsesManyNodesAndPrefersThoseWithFewActors) {
  for (std::uint32_t live : {5, 0, 1}) add(amounts(4), live);
  EXPECT_EQ(plan({2, amounts(1)}, Strategy::spread), (Count{{2, 1}, {3, 1}}));
  EXPECT_EQ(plan({4, amounts(1)}, Strategy::spread), (Count{{1, 1}, {2, 2}, {3, 1}}));
  EXPECT_EQ(plan({12, amounts(1)}, Strategy::spread), (Count{{1, 4}, {2, 4}, {3, 4}}));
}

TEST_F(GangPlanTest, StrictStrategiesAreSatisfiedOrFail) {
  for (int i = 0; i < 3; ++i) add(amounts(4, 2));
  EXPECT_EQ(plan({2, amounts(1, 1)}, Strategy::strict_pack).size(), 1u);
  EXPECT_EQ(plan({3, amounts(1, 1)}, Strategy::strict_pack), Count{});
  EXPECT_EQ(plan({3, amounts(1, 1)}, Strategy::strict_spread), (Count{{1, 1}, {2, 1}, {3, 1}}));
  EXPECT_EQ(plan({4, amounts(1)}, Strategy::strict_spread), Count{});
}

// The small bundles are reassigned in favor of the bundle that fits only one node.
TEST_F(GangPlanTest, StrictSpreadReassignsOtherBundles) {
  add(amounts(4, 1));
  add(amounts(1, 4));
  EXPECT_EQ(plan({amounts(1, 1), amounts(0, 2)}, Strategy::strict_spread), (Count{{1, 1}, {2, 1}}));
  EXPECT_EQ(plan({amounts(0, 1), amounts(2, 0)}, Strategy::strict_spread), (Count{{1, 1}, {2, 1}}));
}

TEST_F(GangPlanTest, GpuFractionsDoNotAddUpAcrossSlots) {
  add(amounts(0, 2));
  EXPECT_EQ(plan({2, amounts(0, 0.6)}, Strategy::pack), (Count{{1, 2}}));
  EXPECT_EQ(plan({3, amounts(0, 0.6)}, Strategy::pack), Count{});
  EXPECT_EQ(plan({amounts(0, 0.5), amounts(0, 1), amounts(0, 0.5)}, Strategy::strict_pack), (Count{{1, 3}}));
  slots_[0].take(amounts(0, 0.5));
  EXPECT_EQ(plan({amounts(0, 0.5), amounts(0, 1)}, Strategy::pack), (Count{{1, 2}}));
  EXPECT_EQ(plan({amounts(0, 0.6), amounts(0, 1)}, Strategy::pack), Count{});
}

// Tries every placement of the bundles.
bool possible(std::deque<NodeSlots> slots, const std::vector<Resources>& bundles, std::size_t at,
              Strategy strategy, const std::set<std::size_t>& used) {
  if (at == bundles.size()) return true;
  for (std::size_t i = 0; i < slots.size(); ++i) {
    if (!slots[i].fits(bundles[at])) continue;
    if (strategy == Strategy::strict_pack && !used.empty() && used.count(i) == 0) continue;
    if (strategy == Strategy::strict_spread && used.count(i) != 0) continue;
    auto trial = slots;
    trial[i].take(bundles[at]);
    auto more = used;
    more.insert(i);
    if (possible(trial, bundles, at + 1, strategy, more)) return true;
  }
  return false;
}

TEST_F(GangPlanTest, AgreesWithAnExhaustiveSearch) {
  std::mt19937 random(7);
  auto pick = [&](int max) { return static_cast<double>(random() % static_cast<unsigned>(max + 1)); };
  int fitted = 0, missed = 0;
  for (int round = 0; round < 2000; ++round) {
    slots_.clear();
    hosts_.clear();
    for (int i = 0; i < 3; ++i) add(amounts(1 + pick(3), pick(3)));
    auto strategy = static_cast<Strategy>(round % 4);
    bool alike = round % 8 < 4;
    std::vector<Resources> bundles(1 + random() % 4, amounts(1 + pick(1), pick(1)));
    if (!alike) {
      for (auto& bundle : bundles) bundle = amounts(pick(2) + 0.5, pick(2));
    }
    bool found = !plan(bundles, strategy).empty();
    bool expected = possible(slots_, bundles, 0, strategy, {});
    fitted += expected;
    if (alike || strategy == Strategy::strict_pack || strategy == Strategy::strict_spread) {
      EXPECT_EQ(found, expected) << "round " << round;
    } else {
      EXPECT_TRUE(expected || !found);
      missed += expected && !found;
    }
  }
  EXPECT_GT(fitted, 500);
  EXPECT_LE(missed, fitted / 50);  // several shapes that only just fit
}

}  // namespace
}  // namespace troupe::gcs
