// Tests how options, job files and #SBATCH lines become a job's spec. It runs on a temporary cluster, with
// `troupe` in the PATH.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

#include "actors/jobs/begin_time.h"
#include "actors/jobs/queries.h"
#include "actors/jobs/slurm_layout.h"
#include "actors/support/directories/temporary.h"
#include "core/base/labels.h"
#include "core/os/child_process.h"
#include "runtime/slurm/hostlist.h"
#include "troupe/jobs.h"

namespace troupe::jobs {
namespace {

using namespace std::chrono_literals;
using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;

SbatchDirectives directives(const std::string& options) {
  return parse_directives("#SBATCH " + options + "\n");
}

ClusterNode node_with(const std::string& name, double cpus, double gpus, const std::string& label) {
  Resources total;
  checked(total.set("cpu", cpus));
  checked(total.set("gpu", gpus));
  checked(total.set("memory", 1e12));
  return {name, with_label(total, label)};
}

Layout layout_of(const std::string& options, JobRequest& request) {
  auto lookup = [] {
    return QueueNodes{{node_with("c1", 8, 0, "cpu=old"), node_with("c2", 8, 0, "cpu=old"),
                       node_with("g1", 16, 4, "gpu_model=NVIDIA-A100-80GB"),
                       node_with("g2", 16, 4, "gpu_model=NVIDIA-A100-80GB")}};
  };
  return lay_out_tasks(directives(options).resources, lookup, request);
}

JobRequest laid_out(const std::string& options) {
  JobRequest request;
  layout_of(options, request);
  return request;
}

std::string refusal(const std::string& options) {
  try {
    laid_out(options);
  } catch (const InvalidOption& failure) {
    return failure.error().message;
  }
  return "accepted";
}

TEST(Sbatch, SplitsLinesAsSbatchDoes) {
  EXPECT_EQ(directives("--job-n \"x y\"'z' # -J other").request.name, "x yz");
  EXPECT_EQ(directives("-HJa\\#b#c").request.name, "a#b");
  EXPECT_EQ(
      parse_directives("#!/bin/sh\n\n  # text\n#SBATCH-J a\n#SBATCH -J b\ntrue\n#SBATCH -J c").request.name,
      "b");
  EXPECT_FALSE(has_directives("##SBATCH -J a\n# SBATCH -J a\n #SBATCH -J a\nset -e\n#SBATCH -J a\n"));
  EXPECT_THAT(refusal("-J a b"), HasSubstr("got \"b\""));
  EXPECT_THAT(refusal("-J 'a"), HasSubstr("unmatched"));
  EXPECT_THAT(refusal("--mem-per 1"), HasSubstr("ambiguous"));
}

TEST(Sbatch, ReadsTimesAndSizesInSlurmsUnits) {
  const std::pair<const char*, std::chrono::seconds> times[] = {
      {"90", 90min}, {"2:30", 150s},          {"1:02:03", 3723s},
      {"2-3", 51h},  {"1-0:30", 24h + 30min}, {"1-1:1:1", 90'061s}};
  for (auto [text, time] : times) EXPECT_EQ(directives(std::string("-t ") + text).request.time_limit, time);
  for (const char* text : {"-t 0", "-t UNLIMITED"}) EXPECT_FALSE(directives(text).request.time_limit);
  EXPECT_THAT(refusal("-t 1h"), HasSubstr("--time"));
  EXPECT_EQ(laid_out("--mem=4000").memory, 4000.0 * (1 << 20));
  EXPECT_EQ(laid_out("--mem-per-cpu=2gb -n 2 -c 3").memory, 12.0 * (1 << 30));
  EXPECT_THAT(refusal("--mem=1G --mem-per-cpu=1G"), HasSubstr("only one"));
}

TEST(Sbatch, UsesAsFewNodesAsFit) {
  const std::pair<const char*, std::tuple<std::uint32_t, double, double>> layouts[] = {
      {"-n 16", {1, 16, 0}},
      {"-n 17", {2, 9, 0}},
      {"-n 12 -C old", {2, 6, 0}},
      {"-n 6 --ntasks-per-node=2", {3, 2, 0}},
      {"-N 4 -n 2", {2, 1, 0}},
      {"-N 1-4 -n 20", {2, 10, 0}},
      {"--gpus=a100:8 --cpus-per-gpu=2", {2, 8, 4}},
      {"-N 2 --ntasks-per-node=4 --gpus-per-task=1 -c 3", {2, 12, 4}},
      {"-N 2 --exclusive -C old", {2, 8, 0}},
      {"--exclusive", {1, 16, 4}},
      {"-n 1000", {1, 1000, 0}}};
  for (const auto& [options, expected] : layouts) {
    JobRequest request = laid_out(options);
    EXPECT_EQ(std::tuple(request.nodes, request.cpus, request.gpus), expected) << options;
  }
  JobRequest named;
  EXPECT_THAT(layout_of("-w c[1-2]", named).allowed_nodes, ElementsAre("c1", "c2"));
  EXPECT_THAT(laid_out("--gres=gpu:a100").labels, Contains("gpu_model=NVIDIA-A100-80GB"));
  EXPECT_THAT(refusal("--gres=gpu:a10:1"), HasSubstr("--gres"));
  EXPECT_THAT(refusal("-N 3 --exclusive"), HasSubstr("--exclusive"));
  EXPECT_THAT(refusal("-N 1 -n 4 --ntasks-per-node=2"), HasSubstr("--ntasks"));
}

TEST(Hostlist, KeepsOrderAndPadding) {
  EXPECT_THAT(checked(slurm::expand_hostlist("a[09-10,3]-b,c")), ElementsAre("a09-b", "a10-b", "a3-b", "c"));
  EXPECT_EQ(slurm::compress_hostlist({"n9", "n10", "n01", "m", "m2", "n2"}), "n[9-10,01],m,m2,n2");
  for (const char* list : {"a[", "a]", "a[2-1]", "a[]", "a[0-999][0-999]"})
    EXPECT_FALSE(slurm::expand_hostlist(list));
}

TEST(BeginTime, IsRelativeToNow) {
  std::tm parts{.tm_hour = 13, .tm_mday = 15, .tm_mon = 0, .tm_year = 127, .tm_isdst = -1};
  std::time_t now = std::mktime(&parts);
  const std::pair<const char*, std::chrono::seconds> delays[] = {{"now+90", 90s},
                                                                 {"now+2hours", 2h},
                                                                 {"now+1h30m", 90min},
                                                                 {"16:00", 3h},
                                                                 {"noon", 23h},
                                                                 {"tomorrow", 11h},
                                                                 {"2027-01-16T13:01", 24h + 1min}};
  for (auto [text, delay] : delays)
    EXPECT_EQ(checked(parse_begin_time(text, now)), (now + delay.count()) * 1000) << text;
  for (const char* text : {"", "90", "now+", "25:00", "2027-02-30"})
    EXPECT_FALSE(parse_begin_time(text, now)) << text;
}

JobSpec latest_spec() {
  HeadClient client(std::nullopt);
  return *get_batch_job(client, list_batch_jobs(client, {}).back().id).spec;
}

void submit_with(std::vector<std::string> words) {
  words.insert(words.begin(), {"troupe", "job", "submit", "--hold"});
  auto child =
      checked(ChildProcess::spawn({checked(find_program("troupe")), words, overlay_environment({}, {})}));
  ASSERT_EQ(child.wait_for(60s), 0);
}

TEST(Spec, GetsDependenciesTheBeginTimeAndExcludedNodes) {
  Client client;
  JobNumber any = client.submit(Job({"true"}).hold());
  JobNumber failure = client.submit(Job({"true"}).hold());
  auto check = [&] {
    JobSpec spec = latest_spec();
    EXPECT_THAT(spec.after_any, ElementsAre(JobId{any}));
    EXPECT_THAT(spec.after_failure, ElementsAre(JobId{failure}));
    EXPECT_EQ(spec.begin, 4'000'000'000'000);
    EXPECT_THAT(spec.excluded_nodes, ElementsAre("n1", "n2"));
  };
  std::chrono::system_clock::time_point time(4'000'000'000s);
  client.submit(Job({"true"}).hold().after_any(any).after_failure(failure).begin(time).exclude("n[1-2]"));
  check();
  submit_with({"--after-any", std::to_string(any), "--after-failure", std::to_string(failure), "--begin",
               "@4000000000", "--exclude", "n1,n2", "true"});
  check();
  directories::TemporaryDirectory directory;
  std::string file = directory.path() + "/job.yaml";
  std::ofstream(file) << fmt::format(
      "command: 'true'\nafter_any: {}\nafter_failure: [{}]\nbegin: '@4000000000'\nexclude: [n1, n2]\n", any,
      failure);
  submit_with({file});
  check();
  file = directory.path() + "/job.sh";
  std::ofstream(file) << fmt::format(
      "#SBATCH -d afterany:{},afternotok:{} -b @4000000000 -x n[1-2] --nice=5\n", any, failure);
  submit_with({file});
  check();
  EXPECT_EQ(latest_spec().priority, -5);
}

}  // namespace
}  // namespace troupe::jobs
