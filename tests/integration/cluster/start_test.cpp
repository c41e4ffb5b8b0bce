// Workers that the system cannot start for a moment, or for good.
#include <gtest/gtest.h>

#include "support.h"

namespace troupe::test {
namespace {

constexpr int kActors = 5;

// The checks of -fsanitize=undefined open descriptors too.
#ifdef __SANITIZE_ADDRESS__
constexpr bool kChecksNeedDescriptors = true;
#else
constexpr bool kChecksNeedDescriptors = false;
#endif

// A local cluster where the first forks of workers fail, and a program that reads its orders.
class Start : public ::testing::Test {
 protected:
  void start_cluster(const std::string& faults) {
    scene_.set("TROUPE_FAULTS", faults);
    head_ = scene_.start({bin("troupe"), "head"});
    ASSERT_TRUE(head_.wait_for("listening on")) << head_.seen;
    node_ = scene_.start({bin("troupe"), "node", "--cpus", "8"});
    ASSERT_TRUE(node_.wait_for("node: joined")) << node_.seen;
    driver_ = scene_.start({bin("probe"), "scenario"});
    ASSERT_TRUE(driver_.wait_for("probe: ready")) << driver_.seen;
  }
  void ask(const std::string& what, const std::string& answer) {
    driver_.seen.clear();
    driver_.write(what + "\n");
    ASSERT_TRUE(driver_.wait_for(answer, 120)) << what << ": " << driver_.seen;
    driver_.wait_for("\n", 5);
  }
  // NAME CPU GPU RESTARTS NODE LIGHT DETACHED
  void spawn(const std::string& name, const std::string& restarts) {
    ask("spawn " + name + " 1 0 " + restarts + " - 0 0", "spawned " + name);
  }
  int without_restarts() {
    auto list = scene_.run({bin("troupe"), "list", "actors", "--json"});
    int count = 0;
    const std::string none = "\"restarts\": 0";
    for (auto at = list.output.find(none); at != list.output.npos; at = list.output.find(none, at + 1))
      ++count;
    return count;
  }
  void ends_well() {
    auto outcome = driver_.finish();
    EXPECT_EQ(outcome.status, 0) << outcome.output;
  }

  Scene scene_;
  Scene::Process head_, node_, driver_;
};

TEST_F(Start, AForkThatFailsForAMomentCostsNoRestart) {
  start_cluster("zygote.fork.fail=1*4");
  for (int i = 0; i < kActors; ++i) spawn("a" + std::to_string(i), "2");
  for (int i = 0; i < kActors; ++i) ask("pid a" + std::to_string(i), "probe: pid a");
  EXPECT_EQ(without_restarts(), kActors);
  ends_well();
}

// The first ones are forked without a descriptor to spare.
TEST_F(Start, AWorkerWithoutRoomForAMomentCostsNoRestart) {
  if (kChecksNeedDescriptors) GTEST_SKIP() << "this build cannot run without descriptors";
  start_cluster("zygote.child.starve=1*4");
  for (int i = 0; i < kActors; ++i) spawn("a" + std::to_string(i), "2");
  for (int i = 0; i < kActors; ++i) ask("pid a" + std::to_string(i), "probe: pid a");
  EXPECT_EQ(without_restarts(), kActors);
  ends_well();
}

TEST_F(Start, AWorkerThatNeverHasRoomEndsItsActorsWithTheCause) {
  if (kChecksNeedDescriptors) GTEST_SKIP() << "this build cannot run without descriptors";
  start_cluster("zygote.child.starve=1");
  spawn("a", "0");
  ask("pid a", "probe: failed: ");
  EXPECT_NE(driver_.seen.find("lacked the system resources to start"), std::string::npos) << driver_.seen;
  EXPECT_NE(driver_.seen.find("Too many open files"), std::string::npos) << driver_.seen;
  EXPECT_NE(driver_.seen.find("gave up after retrying for 5 s"), std::string::npos) << driver_.seen;
  ends_well();
}

TEST_F(Start, AForkThatAlwaysFailsEndsItsActorsWithTheCause) {
  start_cluster("zygote.fork.fail=1");
  spawn("a", "0");
  ask("pid a", "caused by resource exhausted");
  EXPECT_NE(driver_.seen.find(": cannot fork a worker"), std::string::npos) << driver_.seen;
  EXPECT_NE(driver_.seen.find("the process limit was reached"), std::string::npos) << driver_.seen;
  EXPECT_NE(driver_.seen.find("gave up after retrying for 5 s"), std::string::npos) << driver_.seen;
  auto list = scene_.run({bin("troupe"), "list", "nodes"});
  EXPECT_NE(list.output.find("alive"), std::string::npos) << list.output;
  ends_well();
}

}  // namespace
}  // namespace troupe::test
