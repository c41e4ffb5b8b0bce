#include "gcs/providers/slurm_jobs.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <utility>

#include "gcs/providers/slurm_options.h"
#include "gcs/providers/slurm_queue.h"

namespace troupe::gcs {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;

TEST(SlurmJobs, StatesAndReasonsAreRead) {
  auto jobs = read_jobs(
      "CLUSTER: far\n"
      "troupe-job|7|PENDING|t-small-1|ReqNodeNotAvail, a|b\n"
      "troupe-job|8|COMPLETING|t-small-2|None\n"
      "troupe-job|9|TIMEOUT|t-small-3|TimeLimit\n"
      "troupe-job|10_[1-3]|PENDING|another|None\n",
      "t-");
  ASSERT_TRUE(jobs) << jobs.error().message;
  ASSERT_EQ(jobs->size(), 3u);
  EXPECT_EQ(jobs->at(0).id, "7");
  EXPECT_EQ(jobs->at(0).machine.name, "small-1");
  EXPECT_EQ(jobs->at(0).machine.state, Machine::State::queued);
  EXPECT_EQ(jobs->at(0).machine.note, "Slurm job 7 is PENDING (ReqNodeNotAvail, a|b)");
  EXPECT_EQ(jobs->at(1).machine.state, Machine::State::running);
  EXPECT_EQ(jobs->at(2).machine.state, Machine::State::ended);
  EXPECT_EQ(jobs->at(2).machine.note, "Slurm job 9 is TIMEOUT (TimeLimit)");
}

TEST(SlurmJobs, BootingNodesAndUnknownStatesAreQueued) {
  for (const char* state :
       {"CONFIGURING", "POWER_UP_NODE", "RESV_DEL_HOLD", "REQUEUE_FED", "A_FUTURE_STATE"}) {
    auto jobs = read_jobs(std::string("troupe-job|7|").append(state).append("|t-a-1|None\n"), "t-");
    ASSERT_TRUE(jobs) << state;
    EXPECT_EQ(jobs->at(0).machine.state, Machine::State::queued) << state;
  }
}

TEST(SlurmJobs, NamesOfOtherJobsDoNotAffectTheList) {
  auto jobs = read_jobs(
      "troupe-job|1|RUNNING|a|t-b c|None\n"
      "troupe-job|2|PENDING|x\n9|RUNNING|t-a-9|None\n\xe9|JobHeldUser\n"
      "troupe-job|3|RUNNING|t-a-1|None\n",
      "t-");
  ASSERT_TRUE(jobs) << jobs.error().message;
  ASSERT_EQ(jobs->size(), 1u);
  EXPECT_EQ(jobs->at(0).id, "3");
}

TEST(SlurmJobs, UnexpectedOutputIsAnError) {
  for (const char* text :
       {"slurm_load_jobs error", "{\"jobs\": []}", "JOBID PARTITION NAME\n", "troupe-job|7\n",
        "troupe-job|7|RUNNING|t-a", "troupe-job|7|RUNNING|t-a-1|None\nmore\n"}) {
    auto jobs = read_jobs(text, "t-");
    ASSERT_FALSE(jobs) << text;
    EXPECT_THAT(jobs.error().message, HasSubstr("cannot parse the output of squeue"));
  }
  auto none = read_jobs("", "t-");
  ASSERT_TRUE(none);
  EXPECT_TRUE(none->empty());
}

TEST(SlurmJobs, TimeLimitsAreReadAsSbatchReadsThem) {
  using Words = std::vector<std::string>;
  auto minutes = [](Words options) -> std::int64_t {
    NodeType type;
    type.settings["time"] = "90";
    type.options = std::move(options);
    auto limit = slurm_time_limit(type);
    return limit ? *limit / 60 : -1;
  };
  const std::pair<const char*, std::int64_t> forms[] = {
      {"5", 5},       {"5:30", 6},      {"1:90", 3},     {"1:02:00", 62}, {"2-1", 2940}, {"0-1:5", 65},
      {"0-0:5:1", 6}, {"UNLIMITED", 0}, {"infinite", 0}, {"-1", 0},       {"0", 0},      {"5m", -1},
      {"", -1},       {"0:0:0:5", -1},  {"1:2-3", -1},   {"-5", -1}};
  for (const auto& [text, expected] : forms)
    EXPECT_EQ(minutes(Words{std::string("--time=") + text}), expected) << text;
  EXPECT_EQ(minutes(Words{"--time-min=5", "--tmp=1"}), 90);
  EXPECT_EQ(minutes(Words{"--time", "7"}), 7);
  EXPECT_EQ(minutes(Words{"-t", "7"}), 7);
  EXPECT_EQ(minutes(Words{"-Ot7"}), 7);
  EXPECT_EQ(minutes(Words{"--time=5", "-t7", "-ptest"}), 7);
}

TEST(SlurmJobs, ClustersComeFromTheOptionsOrTheFallback) {
  std::vector<NodeType> types(3);
  types[0].engine = "local";
  types[0].options = {"-Mother"};
  EXPECT_THAT(slurm_clusters(types, ""), testing::ElementsAre(""));
  types[1].engine = "slurm";
  types[1].options = {"--clusters=a,b", "--cluster-constraint=x"};
  EXPECT_THAT(slurm_clusters(types, ""), testing::ElementsAre("a", "b"));
  types[2].engine = "slurm";
  EXPECT_THAT(slurm_clusters(types, ""), testing::ElementsAre("", "a", "b"));
  EXPECT_THAT(slurm_clusters(types, "c"), testing::ElementsAre("a", "b", "c"));
}

TEST(SlurmJobs, ATypeBecomesOptionsAndAScript) {
  NodeType type;
  (void)type.resources.set("cpu", 4);
  (void)type.resources.set("gpu", 2);
  (void)type.resources.set("memory", 3e9);
  type.settings = {{"partition", "long"}, {"time", "90"}};
  type.options = {"--account=x"};
  SlurmNode node{"small-1", "t-", "/opt/it's here/troupe", "/home/a", "auto"};
  auto command = sbatch_command(node, type);
  for (const char* word : {"--job-name=t-small-1", "--cpus-per-task=4", "--gres=gpu:2", "--mem=2862M",
                           "--partition=long", "--time=90", "--account=x"})
    EXPECT_THAT(command, Contains(word));
  std::string script = batch_script(node, type);
  EXPECT_THAT(script, testing::StartsWith("#!/bin/sh\nexport TROUPE_HOME='/home/a'\n"));
  EXPECT_THAT(
      script,
      HasSubstr("\nexec '/opt/it'\\''s here/troupe' 'node' '--name' 'small-1' "
                "'--cpus' '4' '--gpus' '2' '--memory' '3000000000' --host 'auto' --grace-period 50s"));
}

}  // namespace
}  // namespace troupe::gcs
