// Remote functions, pools and timers on a real cluster.
#include <gtest/gtest.h>
#include <signal.h>

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <map>
#include <numeric>

#include "support.h"

namespace troupe::test {
namespace {

class Functions : public testing::TestWithParam<const char*> {};

TEST_P(Functions, Pass) {
  Scene scene;
  scene.set("PROBE_FOLDER", scene.folder());
  auto outcome = scene.run({bin("troupe"), "run", "--cpus", "4", bin("probe"), GetParam()});
  EXPECT_EQ(outcome.status, 0) << outcome.output;
  EXPECT_TRUE(scene.all_gone()) << scene.describe_processes();
}
INSTANTIATE_TEST_SUITE_P(Cases, Functions,
                         testing::Values("functions", "functions_many", "functions_some", "functions_nested",
                                         "functions_die", "functions_end", "functions_make_room", "pool",
                                         "timers", "lives", "arguments", "bases", "exceptions", "counted",
                                         "pinned", "calls_while_exiting"),
                         [](const auto& info) { return std::string(info.param); });

// The same cases without a cluster: all actors run in the driver.
class InProcess : public testing::TestWithParam<const char*> {};

TEST_P(InProcess, Passes) {
  Scene scene;
  scene.set("PROBE_FOLDER", scene.folder());
  scene.set("PROBE_IN_PROCESS", "1");
  std::string deep = scene.folder() + "/" + std::string(100, 't');  // too long for a socket
  std::filesystem::create_directory(deep);
  std::filesystem::last_write_time(deep, {});
  auto unused = std::filesystem::last_write_time(deep);
  scene.set("TMPDIR", deep);
  auto outcome = scene.run({bin("probe"), GetParam()});
  EXPECT_EQ(outcome.status, 0) << outcome.output;
  EXPECT_TRUE(std::filesystem::last_write_time(deep) != unused && std::filesystem::is_empty(deep));
}
INSTANTIATE_TEST_SUITE_P(Cases, InProcess,
                         testing::Values("names", "functions", "functions_nested", "timers", "arguments",
                                         "bases", "exceptions", "counted", "durable_restart",
                                         "restarted_in_line", "calls_to_stopped_lanes"),
                         [](const auto& info) { return std::string(info.param); });

// The waiting function holds the only CPU.
TEST(ResourceWaits, AFunctionLendsItsCpuToAnActor) {
  Scene scene;
  auto outcome = scene.run({bin("troupe"), "run", "--cpus", "1", bin("probe"), "functions_wait_for_actors"});
  EXPECT_EQ(outcome.status, 0) << outcome.output;
}

// One program holds all CPUs, and has submitted minutes of work.
TEST(ResourceWaits, ProgramsTakeTurns) {
  Scene scene;
  auto head = scene.start({bin("troupe"), "head"});
  ASSERT_TRUE(head.wait_for("listening on")) << head.seen;
  auto node = scene.start({bin("troupe"), "node", "--cpus", "2"});
  ASSERT_TRUE(node.wait_for("node: joined")) << node.seen;
  auto greedy = scene.start({bin("probe"), "functions_without_end"});
  ASSERT_TRUE(greedy.wait_for("both are busy")) << greedy.seen;
  scene.set("PROBE_FOLDER", scene.folder());
  auto outcome = scene.run({bin("probe"), "functions"});
  EXPECT_EQ(outcome.status, 0) << outcome.output;
  greedy.write("enough\n");
  EXPECT_EQ(greedy.finish().status, 0) << greedy.seen;
  scene.run({bin("troupe"), "down"});
  head.finish();
}

// No cluster is configured or running.
TEST(DefaultCluster, AProgramStartsItsOwnCluster) {
  Scene scene;
  for (int round = 0; round < 2; ++round) {
    auto outcome = scene.run({bin("hello")});
    EXPECT_EQ(outcome.status, 0) << outcome.output;
    EXPECT_NE(outcome.output.find("no cluster found; starting a local cluster"), outcome.output.npos)
        << outcome.output;
    EXPECT_NE(outcome.output.find("\n42\n"), outcome.output.npos) << outcome.output;
    EXPECT_TRUE(scene.all_gone()) << scene.describe_processes();
  }
  scene.set("TROUPE_LOCAL", "0");
  auto refused = scene.run({bin("hello")});
  EXPECT_NE(refused.status, 0);
  EXPECT_NE(refused.output.find("no cluster"), refused.output.npos) << refused.output;
}

// A service account has no home directory, so the cluster's files are in the temporary directory.
TEST(DefaultCluster, AProgramNeedsNoHomeDirectory) {
  Scene scene;
  auto outcome = scene.run({"/usr/bin/env", "--unset=TROUPE_HOME", "HOME=/dev/null", bin("hello")});
  EXPECT_EQ(outcome.status, 0) << outcome.output;
  EXPECT_NE(outcome.output.find("no cluster found; starting a local cluster"), outcome.output.npos)
      << outcome.output;
  EXPECT_NE(outcome.output.find("\n42\n"), outcome.output.npos) << outcome.output;
}

TEST(DefaultCluster, OnlyTheFirstProgramWaitsForAKilledHead) {
  Scene scene;
  scene.set("TROUPE_TEST_CONNECT_SECONDS", "2");
  auto head = scene.start({bin("troupe"), "head"});
  ASSERT_TRUE(head.wait_for("listening on")) << head.seen;
  ::kill(head.pid, SIGKILL);
  head.finish();
  auto first = scene.run({bin("hello")});
  EXPECT_EQ(first.status, 0) << first.output;
  EXPECT_NE(first.output.find("trying for"), first.output.npos) << first.output;
  auto second = scene.run({bin("hello")});
  EXPECT_EQ(second.status, 0) << second.output;
  EXPECT_EQ(second.output.find("trying for"), second.output.npos) << second.output;
}

TEST(DefaultCluster, AnExplicitClusterMustRespond) {
  Scene scene;
  scene.set("TROUPE_TEST_CONNECT_SECONDS", "2");
  scene.set("TROUPE_HEAD", "127.0.0.1:1");
  scene.set("TROUPE_TOKEN", std::string(64, 'a'));
  auto outcome = scene.run({bin("hello")});
  EXPECT_NE(outcome.status, 0);
  EXPECT_EQ(outcome.output.find("starting a local cluster"), outcome.output.npos) << outcome.output;
}

TEST(ResourceWaits, AreReportedWithTheirReason) {
  Scene scene;
  auto program = scene.start({bin("troupe"), "run", "--cpus", "2", bin("probe"), "wait_for_room"});
  EXPECT_TRUE(program.wait_for("(probe.Sampler) waiting for cpu 1 to become free; n1 has none free of cpu 2"))
      << program.seen;
  program.write("go on\n");
  auto outcome = program.finish();
  EXPECT_EQ(outcome.status, 0) << outcome.output;
}

// Compares the programs of examples/programs with sequential computations.
class ExamplePrograms : public testing::Test {
 protected:
  std::string run(std::vector<std::string> program) {
    program[0] = bin(program[0]);
    program.insert(program.begin(), {bin("troupe"), "run", "--cpus", "2"});
    auto outcome = scene.run(program);
    EXPECT_EQ(outcome.status, 0) << outcome.output;
    return outcome.output;
  }
  Scene scene;
};

TEST_F(ExamplePrograms, MonteCarlo) {
  std::string output = run({"monte_carlo"});
  EXPECT_NEAR(std::stod(output), 3.14159, 0.002) << output;
}

TEST_F(ExamplePrograms, TreeReduction) {
  double sum = 0;
  for (long i = 1; i <= 20'000'000; ++i) sum += std::sqrt(static_cast<double>(i));
  std::string output = run({"tree_reduction", "20000000"});
  EXPECT_NEAR(std::stod(output) / sum, 1, 1e-6) << output;
}

TEST_F(ExamplePrograms, WordCount) {
  std::map<std::string, long> expected;
  std::vector<std::string> program{"word_count"};
  for (int file = 0; file < 20; ++file) {
    program.push_back(scene.folder() + "/text" + std::to_string(file));
    std::ofstream out(program.back());
    for (int i = 0; i < 1000; ++i) {
      std::string word = "w" + std::to_string((i * i + file) % 97);
      out << (i % 3 == 0 ? "W" : "w") << word.substr(1) << (i % 7 == 0 ? ",\n" : " ");
      ++expected[word];
    }
  }
  std::string text;
  for (const auto& [word, times] : expected) text += std::to_string(times) + " " + word + "\n";
  EXPECT_EQ(run(program), text);
}

TEST_F(ExamplePrograms, PublishSubscribe) {
  double lowest = 1000;
  for (int i = 0; i < 1000; ++i) lowest = std::min(lowest, 100.0 + i * 37 % 101);
  char expected[80];
  std::snprintf(expected, sizeof expected, "1000 trades, the lowest at %.2f\n", lowest);
  EXPECT_EQ(run({"publish_subscribe"}), expected);
}

TEST_F(ExamplePrograms, HaloExchange) {
  constexpr std::size_t kRows = 61, kSteps = 500;  // The strips get unequal numbers of rows.
  std::vector<std::vector<double>> now(kRows + 2, std::vector<double>(kRows)), next;
  std::fill(now[0].begin(), now[0].end(), 100.0);
  for (std::size_t step = 0; step < kSteps; ++step) {
    next = now;
    for (std::size_t i = 1; i <= kRows; ++i)
      for (std::size_t j = 1; j + 1 < kRows; ++j)
        next[i][j] = (now[i - 1][j] + now[i + 1][j] + now[i][j - 1] + now[i][j + 1]) / 4;
    now.swap(next);
  }
  double sum = 0;
  for (std::size_t i = 1; i <= kRows; ++i) sum = std::accumulate(now[i].begin(), now[i].end(), sum);
  std::string output = run({"halo_exchange", "61", "500"});
  EXPECT_NEAR(std::stod(output), sum / (kRows * kRows), 1e-6) << output;
}

}  // namespace
}  // namespace troupe::test
