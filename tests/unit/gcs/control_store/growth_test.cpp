// The control store with autoscaling: the reasons of pending requests, and the records of launched nodes.
#include <gtest/gtest.h>

#include "gcs/head/fleet_snapshot.h"
#include "gcs/head/record_codec.h"
#include "tests/unit/gcs/control_store/script.h"
#include "tests/unit/gcs/jobs/job_cluster.h"

namespace troupe::gcs {
namespace {

NodeType small(std::uint32_t max) {
  NodeType type;
  type.name = "small";
  (void)type.resources.set("cpu", 4);
  type.max = max;
  return type;
}

ControlStore::Options growing(std::uint32_t max) {
  ControlStore::Options options;
  options.types = {small(max)};
  return options;
}

TEST(ControlStoreAutoscaling, RequestsThatFitALaunchableNodeWaitAndOthersAreInfeasible) {
  ControlStore core(growing(2));
  std::string seen = script::run(core, R"(
> open_job j
> spawn 1: 1.1 cpu=4
> spawn 1: 1.2 cpu=5
> gang 1 1.3 bundles=2 cpu=4
> gang 1 1.4 bundles=3 cpu=4
)");
  EXPECT_FALSE(core.actor(parse_actor_id("1.1"))->infeasible);
  EXPECT_TRUE(core.actor(parse_actor_id("1.2"))->infeasible);
  EXPECT_EQ(core.waiting_reason(*core.actor(parse_actor_id("1.1"))),
            "waiting for a new node with capacity for cpu 4");
  GangState may_be = core.state_of(*core.gang({parse_actor_id("1.3").value}));
  EXPECT_FALSE(may_be.failure);
  EXPECT_EQ(may_be.waiting, "waiting for new nodes with capacity for 2 times cpu 4");
  EXPECT_TRUE(core.state_of(*core.gang({parse_actor_id("1.4").value})).failure);
  EXPECT_EQ(seen.find("BROKEN"), std::string::npos) << seen;
  FleetSnapshot snapshot = take_fleet_snapshot(core, {});
  EXPECT_EQ(snapshot.wishes.size(), 4u);
  // The requests are placed as the nodes join.
  seen = script::run(core, "> join small-1 cpu=4\n> join small-2 cpu=4\n> join small-3 cpu=4\n");
  EXPECT_NE(seen.find("place 1.1#1"), std::string::npos) << seen;
  EXPECT_EQ(core.gang({parse_actor_id("1.3").value})->phase, GangPhase::placed);
  EXPECT_EQ(seen.find("BROKEN"), std::string::npos) << seen;
}

TEST(ControlStoreAutoscaling, DemandAboveAQueuesLimitRequestsNoNode) {
  ControlStore core(growing(9));
  script::run(core, "> open_job j\n");
  QueueTree tree;
  tree.queues.push_back({.name = "default"});
  (void)tree.queues[0].limit.set("cpu", 8);
  Actions out;
  core.apply(SetQueues{0, tree}, 1, out);
  script::run(core, "> gang 1 1.3 cpu=4\n> gang 1 1.4 cpu=4\n> gang 1 1.5 cpu=4\n");
  Orders orders;
  Autoscaler(core.node_types(), {}).decide(take_fleet_snapshot(core, {}), 1, orders);
  EXPECT_EQ(orders.launch.size(), 2u);
}

TEST(ControlStoreAutoscaling, PermanentNodesAreNotMistakenForLaunchedOnesByTheirNames) {
  job_tests::JobCluster cluster(growing(2));
  cluster.add_node("small-1", 1);
  cluster.add_node("small-2", 1);
  cluster.kill_agent("small-2");
  cluster.submit(job_tests::spec_of(4));
  Autoscaler scaler(cluster.core().node_types(), {});
  Orders orders;
  scaler.decide(take_fleet_snapshot(cluster.core(), {}), 1, orders);
  ASSERT_EQ(orders.launch.size(), 1u);
  const Instance launched = *scaler.instance(orders.launch.front());
  ASSERT_EQ(launched.name, "small-3");

  cluster.apply(SetInstance{0, launched.number, launched});
  cluster.add_node(launched.name, 1);
  cluster.kill_agent(launched.name);
  cluster.apply(SetInstance{0, launched.number, std::nullopt});
  cluster.restart_head();
  const ControlStore& core = cluster.core();
  EXPECT_EQ(core.nodes_of_queue("default"),
            (std::vector{core.latest_node("small-1"), core.latest_node("small-2")}));
}

TEST(ControlStoreAutoscaling, AnInstanceRecordRoundTrips) {
  ControlStore core;
  Instance instance{
      7, "small", "local", "small-7", InstancePhase::leaving, 1'700'000'000'123, "nobody needed it"};
  Actions out;
  core.apply(SetInstance{0, 7, instance}, 1, out);
  Tables tables;
  for (const Write& write : encode_all(core))
    tables[static_cast<std::size_t>(write.table)].push_back({write.key, write.value.value()});
  Batch repairs;
  Snapshot snapshot = decode(tables, repairs);
  EXPECT_TRUE(repairs.empty());
  ASSERT_EQ(snapshot.instances.size(), 1u);
  EXPECT_EQ(snapshot.instances[0], instance);
}

}  // namespace
}  // namespace troupe::gcs
