// Placement in racks and blocks, and the choice of GPUs within a node.
#include <gtest/gtest.h>

#include <random>

#include "core/base/labels.h"
#include "gcs/autoscaler/node_plan.h"
#include "gcs/placement/gpu_links.h"
#include "gcs/placement/topology_plan.h"
#include "gcs/queue/replay.h"
#include "tests/unit/gcs/queue/cluster.h"

namespace troupe::gcs {
namespace {

Resources in_rack(int rack, double gpus, int block = 0) {
  return with_label(with_label(amounts(0, gpus), "rack=" + std::to_string(rack)),
                    "block=" + std::to_string(block));
}

// Each rack is one node with that many free GPUs. Returns the number of bundles in each rack.
std::vector<int> bundles_per_rack(const std::vector<std::vector<int>>& blocks, std::size_t count,
                                  const TopologyRequest& request) {
  std::deque<NodeSlots> slots;
  std::vector<Host> hosts;
  for (std::size_t block = 0; block < blocks.size(); ++block) {
    for (int gpus : blocks[block])
      hosts.push_back(
          {{hosts.size() + 1},
           &slots.emplace_back(in_rack(static_cast<int>(hosts.size()), gpus, static_cast<int>(block))),
           0});
  }
  auto nodes = plan_in_topology(hosts, std::vector(count, amounts(0, 1)), Strategy::pack,
                                default_topology_levels(), request);
  if (!nodes) return {};
  std::vector<int> counts(hosts.size());
  for (NodeId node : *nodes) ++counts[node.value - 1];
  return counts;
}

// The expected values are the examples of Kueue's topology-aware scheduling (KEP-2724).
TEST(TopologyPlan, MatchesKueue) {
  using Counts = std::vector<int>;
  const TopologyRequest rack{"", "rack"};
  EXPECT_EQ(bundles_per_rack({{3, 3, 2, 1}}, 7, {"block"}), (Counts{3, 3, 0, 1}));
  EXPECT_EQ(bundles_per_rack({{15}, {15}}, 25, rack), (Counts{13, 12}));
  EXPECT_EQ(bundles_per_rack({{15, 13, 10}}, 23, rack), (Counts{12, 11, 0}));
  EXPECT_EQ(bundles_per_rack({{20, 10}, {15, 15}}, 22, rack), (Counts{0, 0, 11, 11}));
  EXPECT_EQ(bundles_per_rack({{20, 10}, {15, 15}}, 20, rack), (Counts{20, 0, 0, 0}));
}

TEST(TopologyPlan, TakesTheSmallestDomainThatFits) {
  EXPECT_EQ(bundles_per_rack({{8, 5, 3}}, 4, {"rack"}), (std::vector{0, 4, 0}));
  EXPECT_TRUE(bundles_per_rack({{8, 5, 3}}, 9, {"rack"}).empty());
  EXPECT_TRUE(bundles_per_rack({{8}, {8}}, 9, {"block"}).empty());
  EXPECT_TRUE(bundles_per_rack({{8}}, 1, {"zone"}).empty());
}

TEST(TopologyPlan, RejectsUnknownAndContradictoryLevels) {
  EXPECT_TRUE(check_topology_request({"block", "rack", 5}, default_topology_levels()));
  for (const TopologyRequest& request :
       {TopologyRequest{"row"}, {"", "row"}, {"rack", "block"}, {"", "", 5}, {"", "rack", -1}})
    EXPECT_FALSE(check_topology_request(request, default_topology_levels()))
        << request.required << request.preferred;
}

// Nodes 1 and 2 are in one rack, and nodes 3 and 4 in another.
class TwoRacks : public ::testing::Test {
 protected:
  TwoRacks() {
    cluster.scheduler.set_levels(default_topology_levels());
    for (int rack : {1, 2}) cluster.add(in_rack(rack, 8), 2);
  }
  GangId occupy(std::uint64_t node, bool is_preemptible = false) {
    Demand demand = cluster.demand({amounts(0, 8)});
    demand.preemptible = is_preemptible;
    cluster.run_on(demand, {node});
    return demand.id;
  }
  GangId submit_pair(const TopologyRequest& request, int priority = 0) {
    Demand demand = cluster.demand({amounts(0, 8), amounts(0, 8)});
    demand.topology = request;
    demand.priority = priority;
    return cluster.submit(demand);
  }
  std::set<std::uint64_t> nodes_of(GangId gang) {
    std::set<std::uint64_t> nodes;
    for (const BundlePlace& place : cluster.running.at(gang)) nodes.insert(place.node.value);
    return nodes;
  }

  Cluster cluster;
};

TEST_F(TwoRacks, ARequiredRackIsWaitedFor) {
  occupy(1);
  GangId other = occupy(3);
  GangId gang = submit_pair({"rack"});
  EXPECT_TRUE(cluster.started().empty());
  EXPECT_NE(cluster.scheduler.reason(gang).find("within one rack"), std::string::npos)
      << cluster.scheduler.reason(gang);
  cluster.end(other);
  cluster.decide();
  EXPECT_EQ(nodes_of(gang), (std::set<std::uint64_t>{3, 4}));
}

TEST_F(TwoRacks, APreferredRackIsGivenUpAfterTheWait) {
  occupy(1);
  occupy(3);
  GangId gang = submit_pair({"", "rack", 5000});
  EXPECT_TRUE(cluster.started().empty());
  EXPECT_EQ(cluster.scheduler.wake_at(), cluster.now + 5000);
  cluster.now += 5000;
  cluster.decide();
  EXPECT_EQ(nodes_of(gang), (std::set<std::uint64_t>{2, 4}));
}

TEST_F(TwoRacks, SmallWorkLeavesARackFree) {
  occupy(3);
  GangId small = cluster.submit({amounts(0, 1)});
  cluster.decide();
  EXPECT_EQ(nodes_of(small), (std::set<std::uint64_t>{4}));
}

TEST_F(TwoRacks, PreemptionFreesOneRack) {
  occupy(1, true);
  occupy(2);
  std::set<GangId> in_second_rack = {occupy(3, true), occupy(4, true)};
  submit_pair({"rack"}, 10);
  std::set<GangId> victims;
  for (const auto& preemption : cluster.decide().preempt) victims.insert(preemption.victim);
  EXPECT_EQ(victims, in_second_rack);
}

TEST(TopologyPlan, TheAutoscalerCompletesOneDomain) {
  NodeType cheap{"cheap", "local", in_rack(1, 8), 1};
  NodeType dear{"dear", "local", in_rack(2, 8), 1.2};
  NodePlan plan;
  plan.offer(cheap, 10);
  plan.offer(dear, 10);
  for (int i = 0; i < 2; ++i) plan.add(NodeSlots(in_rack(2, 8)));
  EXPECT_EQ(plan.serve({std::vector(3, amounts(0, 8)), Strategy::pack, 1, "gang", 0, "rack",
                        default_topology_levels()}),
            1U);
  EXPECT_EQ(plan.take_launches(), (std::vector<const NodeType*>{&dear}));
}

TEST(GpuLinks, ChoosesLinkedGpusAndKeepsPairsFree) {
  std::vector<std::uint8_t> distances;
  distances.reserve(16);
  for (int pair = 0; pair < 16; ++pair)
    distances.push_back(pair / 4 == pair % 4 ? 0 : pair / 4 % 2 == pair % 2 ? 1 : 60);
  GpuLinks links(distances, 4);
  EXPECT_EQ(links.choose({0, 1, 2, 3}, 2), (GpuSlots{0, 2}));
  EXPECT_EQ(links.choose({0, 1, 3}, 2), (GpuSlots{1, 3}));
  EXPECT_EQ(links.choose({0, 1, 2}, 1), (GpuSlots{1}));
  EXPECT_FALSE(GpuLinks(distances, 3).are_known());
}

}  // namespace
}  // namespace troupe::gcs
