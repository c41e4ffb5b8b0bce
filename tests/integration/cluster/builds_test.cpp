// Calls between programs, and services that continue in another build.
#include <gtest/gtest.h>
#include <signal.h>

#include <cstdlib>

#include "support.h"

namespace troupe::test {
namespace {

class Builds : public testing::Test {
 protected:
  void SetUp() override {
    head = scene.start({bin("troupe"), "head"});
    ASSERT_TRUE(head.wait_for("listening on")) << head.seen;
    node = scene.start({bin("troupe"), "node", "--name", "n1", "--cpus", "4"});
    ASSERT_TRUE(node.wait_for("node: joined")) << node.seen;
  }
  void TearDown() override {
    auto down = scene.run({bin("troupe"), "down", "--forget"});
    EXPECT_EQ(down.status, 0) << down.output;
    head.finish();
    EXPECT_TRUE(scene.all_gone()) << scene.describe_processes();
  }
  std::string run(const std::string& program, const std::vector<std::string>& arguments, int status = 0) {
    std::vector<std::string> line{bin(program)};
    line.insert(line.end(), arguments.begin(), arguments.end());
    auto outcome = scene.run(line);
    EXPECT_EQ(outcome.status, status) << outcome.output;
    return outcome.output;
  }
  // Returns the service's process ID.
  int pid() {
    std::string text = run("ledger_1", {"open"});
    auto at = text.find("process ");
    return at == text.npos ? 0 : std::atoi(text.c_str() + at + 8);
  }
  static long answered(Scene::Process& program) {
    ::close(program.input);
    program.input = -1;
    auto outcome = program.finish();
    EXPECT_EQ(outcome.status, 0) << outcome.output;
    EXPECT_EQ(outcome.output.find("times"), outcome.output.npos) << outcome.output;
    auto at = outcome.output.find("answered ");
    return at == outcome.output.npos ? -1 : std::atol(outcome.output.c_str() + at + 9);
  }

  Scene scene;
  Scene::Process head, node;
};

// Two builds keep calling while the second takes the service over. The service's process is killed before,
// during and after the takeover.
TEST_F(Builds, AServiceContinuesInTheNextBuild) {
  EXPECT_NE(run("ledger_1", {"open"}).find("build 1"), std::string::npos);
  auto first = scene.start({bin("ledger_1"), "add", "1000000"}),
       second = scene.start({bin("ledger_2"), "add", "2000000"});
  ASSERT_TRUE(first.wait_for("adding") && second.wait_for("adding")) << first.seen << second.seen;
  ::kill(pid(), SIGKILL);
  int old = pid();
  auto change = scene.start({bin("ledger_2"), "take_over"});
  ::kill(old, SIGKILL);
  EXPECT_TRUE(change.wait_for("build 2")) << change.seen;
  EXPECT_EQ(change.finish().status, 0);
  int now = pid();
  EXPECT_NE(now, old);
  ::kill(now, SIGKILL);
  EXPECT_NE(run("ledger_1", {"open"}).find("build 2"), std::string::npos) << "and stays there";
  long one = answered(first), other = answered(second);
  EXPECT_GT(one, 0);
  EXPECT_GT(other, 0);
  std::string checked = run("ledger_1", {"check", std::to_string(one), std::to_string(other)});
  EXPECT_EQ(checked.find("wrong"), checked.npos) << checked;
  EXPECT_NE(checked.find("right"), checked.npos) << checked;
}

TEST_F(Builds, AMismatchErrorNamesBothSides) {
  run("ledger_2", {"open"});
  std::string output = run("ledger_1", {"misfit"}, 1);
  EXPECT_NE(output.find("count 0"), output.npos) << output;
  EXPECT_NE(output.find("the method add of class ledger takes (text) in this program and (int64) in the "
                        "actor's program"),
            output.npos)
      << output;
}

TEST_F(Builds, AnotherProgramCallsAService) {
  std::string filled = run("warehouse", {});
  EXPECT_NE(filled.find("10 chairs"), filled.npos) << filled;
  EXPECT_EQ(run("order", {"chair", "4"}), "4 chairs are yours, 6 are left\n");
  EXPECT_EQ(run("order", {"chair", "7"}, 1), "only 6 chairs are left\n");
  EXPECT_EQ(run("order", {"chair", "6"}), "6 chairs are yours, 0 are left\n");
}

}  // namespace
}  // namespace troupe::test
