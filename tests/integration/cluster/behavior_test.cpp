// Runs the programs of tests/integration/behavior.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "support.h"

namespace troupe::test {
namespace {

using testing::HasSubstr;

std::string case_name(const testing::TestParamInfo<const char*>& info) { return info.param; }

// Returns the output of a program that must succeed on a local cluster.
std::string output_on_cluster(std::vector<std::string> words) {
  Scene scene;
  scene.set("TEST_DIRECTORY", scene.folder());
  words.insert(words.begin(), {"/usr/bin/env", "--unset=OMP_NUM_THREADS", bin("troupe"), "run"});
  auto outcome = scene.run(words);
  EXPECT_EQ(outcome.status, 0) << outcome.output;
  EXPECT_TRUE(scene.all_gone()) << scene.describe_processes();
  return outcome.output;
}

class BehaviorOnCluster : public testing::TestWithParam<const char*> {};

TEST_P(BehaviorOnCluster, Passes) {
  output_on_cluster({"--cpus", "2", "--gpus", "1", bin("behavior"), GetParam()});
}
INSTANTIATE_TEST_SUITE_P(Cases, BehaviorOnCluster,
                         testing::Values("order", "held_calls", "long_chain", "busy_caller",
                                         "deadline_between_calls", "siblings", "racing_twins",
                                         "broadcast_order", "resubmission", "killed_neighbor",
                                         "slow_broadcast", "lending", "recursion", "effects_outlive",
                                         "messages_outlive", "cancellation", "timer_between_methods",
                                         "timer_not_starved", "timer_durable", "windows", "resizing",
                                         "stuck_member", "one_clock_read"),
                         case_name);

class BehaviorInProcess : public testing::TestWithParam<const char*> {};

TEST_P(BehaviorInProcess, Passes) {
  Scene scene;
  scene.set("TEST_DIRECTORY", scene.folder());
  scene.set("TEST_IN_PROCESS", "1");
  auto outcome = scene.run({bin("behavior"), GetParam()});
  EXPECT_EQ(outcome.status, 0) << outcome.output;
}
INSTANTIATE_TEST_SUITE_P(Cases, BehaviorInProcess,
                         testing::Values("order", "held_calls", "recursion", "effects_outlive",
                                         "timer_between_methods", "timer_not_starved", "windows",
                                         "busy_caller", "lending_without_locks", "unfinished_at_exit"),
                         case_name);

TEST(Lineage, AGraphOfFunctionsSurvivesTheLossOfANode) {
  Scene scene;
  auto head = scene.start({bin("troupe"), "head"});
  ASSERT_TRUE(head.wait_for("listening on")) << head.seen;
  std::vector<Scene::Process> nodes;
  for (const char* name : {"n1", "n2"}) {
    nodes.push_back(scene.start({bin("troupe"), "node", "--name", name, "--cpus", "2"}));
    ASSERT_TRUE(nodes.back().wait_for("node: joined")) << nodes.back().seen;
  }
  auto outcome = scene.run({bin("behavior"), "lost_arguments"});
  EXPECT_EQ(outcome.status, 0) << outcome.output;
  scene.run({bin("troupe"), "down"});
  head.finish();
}

class SeededBeforeTheRuntime : public testing::TestWithParam<const char*> {};

TEST_P(SeededBeforeTheRuntime, WorkersDrawDifferentNumbers) {
  EXPECT_THAT(output_on_cluster({bin("forked"), GetParam()}), HasSubstr("distinct: 4\n"));
}
INSTANTIATE_TEST_SUITE_P(Sources, SeededBeforeTheRuntime,
                         testing::Values("random_device", "getrandom", "srand", "urandom"), case_name);

TEST(ForkedWorkers, AConstantSeedStaysConstant) {
  EXPECT_THAT(output_on_cluster({bin("forked"), "constant"}), HasSubstr("distinct: 1\n"));
}

TEST(ForkedWorkers, OpenMpUsesTheReservedCpus) {
  EXPECT_THAT(output_on_cluster({"--cpus", "4", bin("forked_openmp"), "openmp"}),
              HasSubstr("nested: 3\nthreads: 1\nthreads: 3\n"));
}

TEST(SharedTypes, MovedMembersAreRejectedAndCallbacksArrive) {
  std::string output = output_on_cluster({bin("shared_types_1"), bin("shared_types_2")});
  EXPECT_THAT(output, testing::ContainsRegex("fields: mismatch[^\n]*height[^\n]*Size"));
  EXPECT_THAT(output, testing::ContainsRegex("enum: mismatch[^\n]*Color"));
}

TEST(Plugin, TroupeRunsInASharedLibrary) {
  EXPECT_THAT(output_on_cluster({bin("plugin_host"), bin("libplugin.so")}), HasSubstr("result: 42\n"));
}

TEST(Plugin, BuildsWithoutABuildIdHaveDifferentFingerprints) {
  Scene scene;
  auto fingerprint_of_build = [&](const std::string& name) {
    std::string plugin = scene.folder() + "/" + name + ".so";
    auto copied =
        scene.run({"/usr/bin/env", "objcopy", "--strip-debug", "--remove-section=.note.gnu.build-id",
                   "--add-symbol", name + "=0", bin("libplugin.so"), plugin});
    EXPECT_EQ(copied.status, 0) << copied.output;
    std::string output = output_on_cluster({bin("plugin_host"), plugin});
    EXPECT_THAT(output, HasSubstr("result: 42\n"));
    std::size_t start = output.find("fingerprint: ");
    return output.substr(start, output.find('\n', start) - start);
  };
  EXPECT_NE(fingerprint_of_build("first"), fingerprint_of_build("second"));
}

}  // namespace
}  // namespace troupe::test
