// Programs and clusters with forks, other Unix users and cluster restarts.
#include <gtest/gtest.h>
#include <signal.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "support.h"

namespace troupe::test {
namespace {

class ProcessEnvironment : public testing::Test {
 protected:
  void start(const std::vector<std::string>& node_options = {"--name", "n1"}) {
    head = scene.start({bin("troupe"), "head"});
    ASSERT_TRUE(head.wait_for("listening on")) << head.seen;
    std::vector<std::string> command = {bin("troupe"), "node", "--cpus", "4"};
    command.insert(command.end(), node_options.begin(), node_options.end());
    node = scene.start(command);
    ASSERT_TRUE(node.wait_for("node: joined")) << node.seen;
  }
  void expect_well(const std::string& name) {
    auto outcome = scene.run({bin("probe"), name});
    EXPECT_EQ(outcome.status, 0) << name << ": " << outcome.output;
  }
  void down(const std::string& option = "") {
    std::vector<std::string> command = {bin("troupe"), "down"};
    if (!option.empty()) command.push_back(option);
    auto outcome = scene.run(command);
    ASSERT_EQ(outcome.status, 0) << outcome.output;
    head.finish();
  }
  Scene scene;
  Scene::Process head, node;
};

TEST_F(ProcessEnvironment, AForkedChildCannotHarmItsParent) {
  scene.set("LSAN_OPTIONS",
            "detect_leaks=0");  // In a forked child, the memory of all other threads looks leaked.
  auto outcome = scene.run({bin("troupe"), "run", "--cpus", "4", bin("probe"), "forks"});
  EXPECT_EQ(outcome.status, 0) << outcome.output;
}

TEST_F(ProcessEnvironment, AProgramsDeathIsDetectedWhileItsChildLives) {
  start();
  auto dying = scene.start({bin("probe"), "dies_with_a_child"});
  ASSERT_TRUE(dying.wait_for("probe: child ")) << dying.seen;
  dying.wait_for("\n", 5);
  int child = std::atoi(dying.seen.c_str() + dying.seen.find("child ") + 6);
  ASSERT_GT(child, 0);
  expect_well("takes_the_name");
  EXPECT_EQ(::kill(child, 0), 0) << "the child was to live on";
  ::kill(child, SIGKILL);
}

TEST_F(ProcessEnvironment, AProgramThatAnActorStartsSeesTheSameCluster) {
  auto outcome = scene.run({bin("troupe"), "run", "--local", "--cpus", "4", bin("probe"), "child_program"});
  EXPECT_EQ(outcome.status, 0) << outcome.output;
}

TEST_F(ProcessEnvironment, DurableActorsSurviveAClusterRestart) {
  for (const auto& options : {std::vector<std::string>{"--name", "n1"}, std::vector<std::string>()}) {
    start(options);
    expect_well("evening");
    down();
    node.finish();
    start(options);
    expect_well("morning");
    down("--forget");
    node.finish();
    start(options);
    EXPECT_NE(scene.run({bin("probe"), "morning"}).status, 0) << "ended for good";
    down();
    node.finish();
  }
}

TEST_F(ProcessEnvironment, TheHeadRestartsWithoutStoppingTheCluster) {
  start();
  expect_well("evening");
  down("--head-only");
  EXPECT_EQ(::kill(node.pid, 0), 0) << "the node waits";
  head = scene.start({bin("troupe"), "head"});
  ASSERT_TRUE(head.wait_for("listening on")) << head.seen;
  expect_well("morning");
  down();
  EXPECT_EQ(node.finish().status, 0) << "it was the same node all the time";
}

// The users have different home directories, and share only the token.
TEST_F(ProcessEnvironment, AnotherUnixUserCanUseTheCluster) {
  if (::geteuid() != 0) GTEST_SKIP() << "only root can be two users";
  start();
  std::string token;
  std::ifstream(scene.folder() + "/home/token") >> token;
  std::string address = head.seen.substr(head.seen.find("listening on ") + 13);
  address.erase(address.find_first_of("\r\n"));
  // The build directory may be private.
  namespace fs = std::filesystem;
  std::string probe = scene.folder() + "/probe";
  fs::copy_file(bin("probe"), probe);
  fs::permissions(scene.folder(), fs::perms::others_exec, fs::perm_options::add);
  auto outcome = scene.run({"/usr/bin/setpriv", "--reuid=65534", "--regid=65534", "--clear-groups",
                            "/usr/bin/env", "TROUPE_HEAD=" + address, "TROUPE_TOKEN=" + token,
                            "TROUPE_HOME=/nonexistent", probe, "visitor"});
  EXPECT_EQ(outcome.status, 0) << outcome.output;
}

}  // namespace
}  // namespace troupe::test
