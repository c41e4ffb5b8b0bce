// `troupe sweep` with unmodified programs.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <random>
#include <sstream>

#include "support.h"

namespace troupe::test {
namespace {

using testing::HasSubstr;
using testing::Not;

std::string read(const std::string& path) {
  std::ifstream in(path, std::ios::binary);
  std::ostringstream text;
  text << in.rdbuf();
  return text.str();
}

class SweepTest : public testing::Test {
 protected:
  SweepTest() { scene.set("TROUPE_HOME", scene.folder() + "/home"); }

  void write(const std::string& name, const std::string& text) { std::ofstream(path(name)) << text; }
  std::string path(const std::string& name) const { return scene.folder() + "/" + name; }
  std::vector<std::string> sweep(std::vector<std::string> rest) {
    rest.insert(rest.begin(), {bin("troupe"), "sweep"});
    return rest;
  }
  // Returns the parameters and results of a sweep's trials, which interruptions must not change.
  std::string table(const std::string& directory) {
    std::istringstream lines(read(path(directory) + "/trials.csv"));
    std::string out;
    for (std::string line; std::getline(lines, line);) {
      std::istringstream fields(line);
      std::string field;
      for (int i = 0; std::getline(fields, field, ',') && i < 5; ++i) out += field + " ";
      out += "\n";
    }
    return out;
  }

  Scene scene;
};

constexpr const char* kScript = R"(
import argparse, time
parser = argparse.ArgumentParser()
parser.add_argument("--x", type=float)
parser.add_argument("--kind")
given = parser.parse_args()
for epoch in range(3):
    time.sleep(0.05)
    print(f"epoch {epoch}: loss={(given.x - 0.3) ** 2 + 1 / (epoch + 1):.4f} kind was {given.kind}")
)";
constexpr const char* kFile = R"(
program: train.py
method: random
metric: {name: loss, goal: minimize}
run_cap: 12
project: mine
parameters:
  x: {min: 0.0, max: 1.0}
  kind: {values: [a, "b c"]}
troupe: {seed: 3}
)";

TEST_F(SweepTest, RunsAnUnmodifiedScriptFromASweepFile) {
  write("train.py", kScript);
  write("sweep.yaml", kFile);
  Outcome outcome = scene.run(sweep({"run", path("sweep.yaml"), "--out", path("out")}));
  ASSERT_EQ(outcome.status, 0) << outcome.output;
  EXPECT_THAT(outcome.output, HasSubstr("12 trials: 12 complete, 0 stopped early, 0 failed"));
  EXPECT_THAT(outcome.output, HasSubstr("ignoring the key project"));
  std::string csv = read(path("out/trials.csv"));
  EXPECT_THAT(csv, HasSubstr("trial,state,x,kind,best_loss,step,loss,seconds,note\n1,complete,"));
  EXPECT_EQ(std::count(csv.begin(), csv.end(), '\n'), 13);
  EXPECT_THAT(read(path("out/trials/0001/log")), HasSubstr("epoch 2: loss="));
  outcome = scene.run(sweep({"best", path("out"), "--json"}));
  EXPECT_THAT(outcome.output, HasSubstr("\"state\":\"complete\""));
  outcome = scene.run(sweep({"trials", path("out")}));
  EXPECT_EQ(std::count(outcome.output.begin(), outcome.output.end(), '\n'), 13) << outcome.output;
}

TEST_F(SweepTest, ResumesToTheSameResultAfterAKill) {
  // While the directory `hold` exists, only one trial can finish, so the sweep is still running at the kill.
  write("train.py", "hold = '" + path("hold") + R"('
import os, time
try:
    os.mkdir(hold + "/first")
except OSError:
    while os.path.exists(hold):
        time.sleep(0.05)
)" + kScript);
  write("sweep.yaml", kFile);
  ASSERT_EQ(scene.run(sweep({"run", path("sweep.yaml"), "--out", path("whole")})).status, 0);
  std::filesystem::create_directory(path("hold"));
  auto running = scene.start(sweep({"run", path("sweep.yaml"), "--out", path("cut")}));
  ASSERT_TRUE(eventually([&] { return read(path("cut/journal")).find("\"end\"") != std::string::npos; }));
  Outcome second = scene.run(sweep({"resume", path("cut")}));
  EXPECT_NE(second.status, 0);
  EXPECT_THAT(second.output, HasSubstr("another program is running this sweep"));
  ::kill(running.pid, SIGKILL);
  running.finish();
  ASSERT_TRUE(scene.all_gone()) << scene.describe_processes();
  std::filesystem::remove_all(path("hold"));
  Outcome outcome = scene.run(sweep({"resume", path("cut")}));
  ASSERT_EQ(outcome.status, 0) << outcome.output;
  EXPECT_EQ(table("cut"), table("whole"));
}

// Set TROUPE_SWEEP_KILLS=200 for a long run.
TEST_F(SweepTest, RepeatedKillsDoNotChangeItsDecisions) {
  const char* asked = std::getenv("TROUPE_SWEEP_KILLS");
  int kills = asked != nullptr ? std::atoi(asked) : 20;
  write("sweep.yaml", "program: " + bin("sweep_digits") + R"(
method: random
metric: {name: accuracy, goal: maximize}
run_cap: 60
parameters:
  layers: {min: 1, max: 2}
  width: {min: 8, max: 32}
  rate: {distribution: log_uniform_values, min: 0.001, max: 1}
  momentum: {min: 0.0, max: 0.95}
  batch: {values: [8, 16]}
troupe: {functions: true, concurrency: 1, searcher: tpe, stopping: {type: asha, max: 27}}
)");
  ASSERT_EQ(scene.run(sweep({"run", path("sweep.yaml"), "--out", path("whole")})).status, 0);
  std::mt19937 random(1);
  std::vector<std::string> command = sweep({"run", path("sweep.yaml"), "--out", path("cut")});
  for (int i = 0; i < kills; ++i) {
    auto running = scene.start(command);
    ::usleep(100'000 + random() % 400'000);
    ::kill(running.pid, SIGKILL);
    running.finish();
    ASSERT_TRUE(scene.all_gone()) << scene.describe_processes();
    if (!read(path("cut/journal")).empty()) command = sweep({"resume", path("cut")});
  }
  Outcome outcome = scene.run(command);
  ASSERT_EQ(outcome.status, 0) << outcome.output;
  EXPECT_EQ(table("cut"), table("whole"));
}

TEST_F(SweepTest, RunsAWeightsAndBiasesScriptUnmodified) {
  write("train.py", R"(
import wandb

def main():
    run = wandb.init(project="mine", config={"x": 9, "epochs": 2})
    for epoch in range(wandb.config.epochs):
        wandb.log({"loss": run.config["x"] + epoch, "picture": object()})
    wandb.watch(None)

wandb.agent(wandb.sweep({"method": "random"}, project="mine"), function=main, count=5)
)");
  write("sweep.yaml",
        "program: train.py\nmethod: grid\nmetric: {name: loss}\nparameters:\n  x: {values: [1, 2]}\n");
  Outcome outcome = scene.run(sweep({"run", path("sweep.yaml"), "--out", path("out")}));
  ASSERT_EQ(outcome.status, 0) << outcome.output << read(path("out/trials/0001/log"));
  EXPECT_EQ(table("out"), "trial state x best_loss step \n1 complete 1 1 2 \n2 complete 2 2 2 \n");
}

TEST_F(SweepTest, CrashingTrialsStopTheSweepAndShowTheirStderr) {
  write("bad.sh", "#!/bin/sh\necho no such thing as $1 >&2\nexit 3\n");
  ASSERT_EQ(scene.run({"/bin/chmod", "+x", path("bad.sh")}).status, 0);
  write("sweep.yaml",
        "program: bad.sh\ncommand: [./bad.sh, \"${args}\"]\nmethod: random\nparameters:\n  x: {min: 1, max: "
        "5}\n");
  Outcome outcome = scene.run(sweep({"run", path("sweep.yaml"), "--out", path("out")}));
  EXPECT_EQ(outcome.status, 1);
  EXPECT_THAT(outcome.output, HasSubstr("the program exited with status 3:\nno such thing as --x="));
  EXPECT_THAT(outcome.output, HasSubstr("the first 5 trials have all failed"));
}

TEST_F(SweepTest, FileErrorsAreReportedBeforeAnyTrialStarts) {
  write("sweep.yaml", "program: a.py\nmethod: random\nparametres:\n  x: {min: 1, max: 5}\n");
  Outcome outcome = scene.run(sweep({"run", path("sweep.yaml"), "--out", path("out")}));
  EXPECT_EQ(outcome.status, 1);
  EXPECT_THAT(outcome.output,
              HasSubstr("sweep.yaml:3: unknown key parametres in a sweep file; did you mean parameters?"));
  EXPECT_THAT(outcome.output, Not(HasSubstr("cluster")));
}

}  // namespace
}  // namespace troupe::test
