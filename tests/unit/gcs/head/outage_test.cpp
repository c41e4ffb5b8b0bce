#include "tests/unit/gcs/head/cluster_fixture.h"

namespace troupe::gcs {
namespace {

class OutageTest : public ClusterTest {
 protected:
  void start_with(int count) {
    start();
    for (int i = 0; i < count; ++i) nodes_.push_back(joined("n" + std::to_string(i), 1));
  }
  // The first `silent` nodes send no heartbeats.
  void pass(int milliseconds, std::size_t silent) {
    for (int time = 0; time < milliseconds; time += 100) {
      advance(100 * kj::MILLISECONDS);
      for (std::size_t i = silent; i < nodes_.size(); ++i)
        nodes_[i]->hold().heartbeatRequest().send().wait(scope_);
    }
  }
  std::ptrdiff_t lost() {
    return std::ranges::count_if(
        nodes_, [&](const auto& node) { return head_->core().node(node->id)->phase == NodePhase::dead; });
  }

  std::vector<kj::Own<Node>> nodes_;
};

TEST_F(OutageTest, OneOrTwoSilentNodesAreLostAfterTheTimeout) {
  start_with(20);
  pass(1200, 2);
  EXPECT_EQ(lost(), 2);
}

TEST_F(OutageTest, AGroupGetsFiveTimeouts) {
  start_with(20);
  pass(4900, 6);
  EXPECT_EQ(lost(), 0);
  pass(300, 6);
  EXPECT_EQ(lost(), 6);
}

TEST_F(OutageTest, TheLastNodeToRecoverFromABurstIsNotBlamed) {
  start_with(20);
  pass(2000, 6);
  pass(2500, 1);
  pass(30'000, 0);
  EXPECT_EQ(lost(), 0);
  pass(1200, 1);
  EXPECT_EQ(lost(), 1);
}

TEST_F(OutageTest, NodesReturnOneByOneAfterANetworkOutage) {
  start_with(10);
  pass(12'000, 10);
  for (std::size_t silent = 10; silent-- > 0;) pass(1000, silent);
  EXPECT_EQ(lost(), 0);
}

TEST_F(OutageTest, AMajorityIsLostInTheEnd) {
  start_with(10);
  pass(30'000, 8);
  EXPECT_EQ(lost(), 0);
  pass(1000, 8);
  EXPECT_EQ(lost(), 8);
}

}  // namespace
}  // namespace troupe::gcs
