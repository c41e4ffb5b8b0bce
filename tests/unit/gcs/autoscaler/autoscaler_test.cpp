#include "gcs/autoscaler/autoscaler.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/gcs/autoscaler/simulated_cluster.h"

namespace troupe::gcs {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr Time kSecond = 1000, kMinute = 60 * kSecond;

FleetRules rules() {
  FleetRules rules;
  rules.idle = 5 * kMinute;
  return rules;
}

TEST(Autoscaler, ScalesUpForPendingWorkAndDownToZero) {
  SimulatedCluster cluster({type_of("small", amounts(4), 10)}, rules());
  cluster.submit(amounts(2), 5, 10 * kMinute);
  for (int i = 0; i < 60; ++i) cluster.turn(kSecond);
  // Pending nodes count: five bundles of two CPUs need three nodes of four, however often it polls.
  EXPECT_EQ(cluster.launched["small"], 3);
  cluster.turn(kSecond);
  cluster.turn(kSecond);
  EXPECT_EQ(cluster.joined(), 3u);
  EXPECT_THAT(cluster.waiting, IsEmpty());
  for (int i = 0; i < 20; ++i) cluster.turn(kMinute);
  EXPECT_EQ(cluster.machines.size(), 0u);
  EXPECT_EQ(cluster.launched["small"], 3);
  EXPECT_THAT(cluster.faults, IsEmpty());
}

TEST(Autoscaler, ChoosesTheCheapestSufficientTypes) {
  SimulatedCluster cluster({type_of("gpu", amounts(16, 4), 10, 50), type_of("large", amounts(32), 10, 9),
                            type_of("small", amounts(4), 10, 2)},
                           rules());
  cluster.submit(amounts(1, 2), 1, kMinute);
  cluster.submit(amounts(1), 2, kMinute);
  cluster.turn(kSecond);
  // The GPU node has enough CPUs for the other requests.
  EXPECT_EQ(cluster.launched, (std::map<std::string, int>{{"gpu", 1}}));
  cluster.submit(amounts(4), 9, kMinute);
  cluster.turn(kSecond);
  EXPECT_EQ(cluster.launched["large"], 1);
  EXPECT_EQ(cluster.launched["small"], 0);
}

TEST(Autoscaler, ReplacesAManuallyDrainedNode) {
  NodeType type = type_of("small", amounts(4), 1);
  type.min = 1;
  SimulatedCluster cluster({type}, rules());
  for (int i = 0; i < 3; ++i) cluster.turn(kMinute);
  cluster.machines.at("small-1").is_open = false;
  cluster.submit(amounts(4), 1, 60 * kMinute);
  for (int i = 0; i < 6; ++i) cluster.turn(kMinute);
  EXPECT_THAT(cluster.waiting, IsEmpty());
  EXPECT_EQ(cluster.machines.count("small-1"), 0u);
}

TEST(Autoscaler, AGangLargerThanABatchGetsItsNodes) {
  Autoscaler scaler({type_of("small", amounts(4), 200)}, rules());
  FleetSnapshot snapshot{{}, {{std::vector(150, amounts(4)), Strategy::pack, 1, "gang"}}};
  for (std::size_t launches : {100, 50, 0}) {
    Orders out;
    scaler.decide(snapshot, kSecond, out);
    EXPECT_EQ(out.launch.size(), launches);
  }
}

TEST(Autoscaler, AnUnresponsiveProviderFallsBackToAnotherType) {
  Autoscaler scaler({type_of("mute", amounts(4), 1, 1), type_of("dear", amounts(4), 1, 2)}, rules());
  FleetSnapshot snapshot{{}, {{{amounts(4)}, Strategy::pack, 1, "work"}}};
  Orders out;
  scaler.decide(snapshot, kSecond, out);
  scaler.unsure(1);
  scaler.decide(snapshot, 3 * kMinute, out);
  EXPECT_EQ(scaler.instances().back()->name, "dear-2");
}

TEST(Autoscaler, KeepsNodesWhileTheLoadFluctuates) {
  SimulatedCluster cluster({type_of("small", amounts(4), 20)}, rules());
  for (int minute = 0; minute < 120; ++minute) {
    if (minute % 4 == 0) cluster.submit(amounts(4), 8, kMinute);
    cluster.turn(kMinute);
  }
  EXPECT_EQ(cluster.launched["small"], 8);
}

TEST(Autoscaler, ReplacesNodesThatDoNotJoinWithBackoff) {
  SimulatedCluster cluster({type_of("small", amounts(4), 10)}, rules());
  cluster.delay = 1000 * kMinute;
  cluster.submit(amounts(4), 1, kMinute);
  cluster.turn(kSecond);
  for (int i = 0; i < 125; ++i) cluster.turn(kSecond);
  EXPECT_THAT(cluster.scaler.notes(cluster.now),
              Contains(HasSubstr("it did not join the cluster within 120 s")));
  for (int i = 0; i < 60; ++i) cluster.turn(kMinute);
  EXPECT_GE(cluster.launched["small"], 8);
  EXPECT_LE(cluster.launched["small"], 25);  // One per two minutes, with backoff.
  cluster.delay = kSecond;
  for (int i = 0; i < 10; ++i) cluster.turn(kMinute);
  EXPECT_THAT(cluster.waiting, IsEmpty());
  EXPECT_THAT(cluster.scaler.notes(cluster.now), IsEmpty());
}

TEST(Autoscaler, ReportsInfeasibleRequestsAndExhaustedTypes) {
  SimulatedCluster cluster({type_of("small", amounts(4), 1)}, rules());
  cluster.submit(amounts(8), 2, kMinute);
  cluster.submit(amounts(3), 3, kMinute);
  cluster.turn(kSecond);
  auto notes = cluster.scaler.notes(cluster.now);
  ASSERT_EQ(notes.size(), 2u);
  EXPECT_EQ(notes[0], "work and 1 more: no node type can fit cpu 8");
  EXPECT_EQ(notes[1], "work and 1 more: node type small is at its maximum of 1 nodes");
  EXPECT_EQ(cluster.launched["small"], 1);
}

TEST(Autoscaler, LaunchesAllNodesOfAGangOrNone) {
  Orders out;
  Autoscaler scaler({type_of("small", amounts(4), 3)}, rules());
  FleetSnapshot snapshot;
  snapshot.wishes.push_back({std::vector(4, amounts(4)), Strategy::pack, 1, "gang a"});
  scaler.decide(snapshot, 1, out);
  EXPECT_THAT(out.launch, IsEmpty());
  snapshot.wishes[0].bundles.pop_back();
  scaler.decide(snapshot, 2, out);
  EXPECT_EQ(out.launch.size(), 3u);
  snapshot.wishes[0] = {std::vector(2, amounts(1)), Strategy::strict_spread, 1, "gang b"};
  Orders more;
  scaler.decide(snapshot, 3, more);
  EXPECT_THAT(more.launch, IsEmpty());  // The pending nodes suffice.
}

TEST(Autoscaler, AlwaysKeepsTheMinimumNumberOfNodes) {
  NodeType type = type_of("small", amounts(4), 5);
  type.min = 2;
  SimulatedCluster cluster({type}, rules());
  for (int i = 0; i < 60; ++i) cluster.turn(kMinute);
  EXPECT_EQ(cluster.joined(), 2u);
  EXPECT_EQ(cluster.launched["small"], 2);
}

// Reconciles the records of a killed head with the provider's list.
TEST(Autoscaler, APendingLaunchKeepsItsPlaceWhileAnotherTypeIsTried) {
  Autoscaler scaler({type_of("spot", amounts(4), 5, 1), type_of("steady", amounts(4), 5, 3)}, rules());
  FleetSnapshot snapshot{.wishes = {{{amounts(4)}, Strategy::pack, 1, "work"}}};
  std::vector<Machine> queued;
  Time now = 10;
  auto pass = [&](Time time) {
    for (Time until = now + time; now < until; now += kMinute) {
      Orders out;
      scaler.listed("imagined", queued, now, out);
      scaler.decide(snapshot, now, out);
      for (std::uint64_t number : std::vector(out.launch)) {
        queued.push_back({scaler.instance(number)->name, Machine::State::queued, ""});
        scaler.launched(number, now, out);
      }
      for (const Orders::End& end : out.end)
        std::erase_if(queued, [&](const Machine& machine) { return machine.name == end.name; });
    }
  };
  pass(2 * kMinute);
  EXPECT_EQ(queued.size(), 1U);
  pass(600 * kMinute);
  ASSERT_EQ(queued.size(), 2U);
  EXPECT_EQ(queued[0].name + " " + queued[1].name, "spot-1 steady-2");
  snapshot.wishes.clear();
  pass(rules().idle + 2 * kMinute);
  EXPECT_THAT(queued, IsEmpty());
}

TEST(Autoscaler, ResumesAfterARestart) {
  auto instance = [](std::uint64_t number, InstancePhase phase) {
    return Instance{number, "small", "imagined", "small-" + std::to_string(number), phase, 10, "for work"};
  };
  Autoscaler scaler({type_of("small", amounts(4), 5)}, rules());
  scaler.restore({instance(3, InstancePhase::wanted), instance(4, InstancePhase::wanted),
                  instance(5, InstancePhase::ending), instance(6, InstancePhase::leaving)});
  Orders out;
  NodeSlots slots(amounts(4));
  FleetSnapshot snapshot;
  snapshot.nodes.push_back({"small-6", &slots, true, false, true, std::nullopt});
  scaler.decide(snapshot, 10'000, out);
  EXPECT_THAT(out.launch, IsEmpty());  // It waits for the provider's list.
  ASSERT_EQ(out.close.size(), 1u);     // a new head opens all nodes
  scaler.listed("imagined",
                {{"small-3", Machine::State::running, ""}, {"small-2", Machine::State::running, ""}}, 10'001,
                out);
  ASSERT_EQ(out.end.size(), 2u);  // small-5 again, and a node without a record.
  EXPECT_EQ(out.end[1].name, "small-2");
  scaler.decide(snapshot, 10'002, out);
  EXPECT_EQ(out.launch, std::vector<std::uint64_t>{4});
  EXPECT_EQ(scaler.instance(3)->phase, InstancePhase::launched);
  EXPECT_EQ(scaler.instance(5)->phase, InstancePhase::gone);
  EXPECT_EQ(scaler.instance(6)->phase, InstancePhase::leaving);
}

TEST(Autoscaler, ANodeStaysWhileItsObjectsAreReferenced) {
  Autoscaler scaler({type_of("small", amounts(4), 5)}, rules());
  scaler.restore({{1, "small", "imagined", "small-1", InstancePhase::joined, 10, ""}});
  NodeSlots slots(amounts(4));
  FleetSnapshot snapshot;
  snapshot.nodes.push_back({"small-1", &slots, true, false, true, std::nullopt});
  Orders out;
  for (Time now = 10; now <= 10 + rules().idle; now += kMinute) scaler.decide(snapshot, now, out);
  ASSERT_EQ(out.close.size(), 1u);
  snapshot.nodes[0].is_open = false;
  for (auto held : {std::optional<std::uint64_t>(), std::optional<std::uint64_t>(2)}) {
    snapshot.nodes[0].held = held;
    scaler.decide(snapshot, 400'000, out);
    EXPECT_THAT(out.remove, IsEmpty());
  }
  snapshot.nodes[0].held = 0;
  scaler.decide(snapshot, 400'000, out);
  EXPECT_EQ(out.remove, std::vector<std::string>{"small-1"});
}

}  // namespace
}  // namespace troupe::gcs
