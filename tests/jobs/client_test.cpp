// Tests <troupe/jobs.h>. It runs on a temporary cluster with one node of two CPUs.
#include <gtest/gtest.h>

#include <asio/ip/tcp.hpp>
#include <filesystem>
#include <fstream>
#include <future>

#include "actors/support/directories/temporary.h"
#include "troupe/jobs.h"

namespace troupe::jobs {
namespace {

using namespace std::chrono_literals;

Job shell(const std::string& script) { return Job({"sh", "-c", script}).cpus(0.1); }

struct Output {
  std::string output, error;
  Status status;
};

Output run(const Job& job) {
  Client client;
  std::string output;
  std::string error;
  Status status = client.watch(client.submit(job), [&](OutputStream stream, std::string_view text) {
    (stream == OutputStream::output ? output : error) += text;
  });
  return {output, error, status};
}

TEST(JobClient, WatchSeparatesTheStreamsAndReportsTheExit) {
  Output seen = run(shell("echo $GREETING; echo oops >&2; exit 3").env("GREETING", "a=b c"));
  EXPECT_EQ(seen.output, "a=b c\n");
  EXPECT_EQ(seen.error, "oops\n");
  EXPECT_EQ(seen.status.name(), "sh");
  EXPECT_EQ(seen.status.state(), JobState::failed);
  EXPECT_EQ(seen.status.end_cause(), AttemptCause::exited);
  EXPECT_EQ(seen.status.exit_status(), 3);
  EXPECT_EQ(seen.status.nodes().size(), 1U);
}

TEST(JobClient, OnlySuccessHasTheExitStatusZero) {
  Client client;
  JobNumber id = client.submit(shell("trap 'exit 0' TERM; echo ready; sleep 600 & wait"));
  Status status = client.watch(id, [&](OutputStream, std::string_view) { client.stop(id); });
  EXPECT_EQ(status.state(), JobState::stopped);
  EXPECT_EQ(status.exit_status(), 1);
}

TEST(JobClient, AWaitEndsAtItsTimeoutIfTheHeadIsSilentOrGone) {
  asio::io_context context;
  asio::ip::tcp::acceptor silent(context, {asio::ip::address_v4::loopback(), 0});
  const Client client("127.0.0.1:" + std::to_string(silent.local_endpoint().port()));
  EXPECT_THROW(client.wait(1, 10ms), DeadlineExceeded);
  silent.close();
  EXPECT_THROW(client.wait(1, 10ms), DeadlineExceeded);
  EXPECT_THROW(client.status(1), Unavailable);
}

TEST(JobClient, TheCallbackCanStopItsJob) {
  Client client;
  JobNumber id = client.submit(shell("echo ready; exec sleep 600"));
  Status status = client.watch(id, [&](OutputStream, std::string_view) { client.stop(id); });
  EXPECT_EQ(status.state(), JobState::stopped);
  EXPECT_EQ(status.end_cause(), AttemptCause::stopped);
}

TEST(JobClient, EachWaitHasItsReason) {
  Client client;
  JobNumber held = client.submit(shell("true").hold());
  JobNumber dependent = client.submit(shell("true").after(held));
  JobNumber large = client.submit(shell("true").cpus(64).nodes(2).launch(JobLaunch::node));
  EXPECT_EQ(client.status(held).wait_reason(), WaitReason::held);
  EXPECT_EQ(client.status(dependent).wait_reason(), WaitReason::dependency);
  EXPECT_EQ(client.status(large).wait_reason(), WaitReason::infeasible);
  EXPECT_EQ(client.status(large).exit_status(), std::nullopt);
  EXPECT_THROW(client.wait(large, 10ms), DeadlineExceeded);
  client.stop(large);
  EXPECT_EQ(client.status(large).wait_reason(), WaitReason::none);
  EXPECT_FALSE(client.hold(held));
  EXPECT_TRUE(client.release(held));
  EXPECT_EQ(client.wait(dependent).state(), JobState::succeeded);
}

TEST(JobClient, AnArrayIsAListOfJobs) {
  Client client;
  JobNumber array = client.submit(shell("exit $TROUPE_ARRAY_INDEX").array("0,5"));
  EXPECT_THROW(client.wait(array), InvalidArgument);
  std::vector<Status> all = client.wait_all({array});
  ASSERT_EQ(all.size(), 2U);
  EXPECT_EQ(all[0].state(), JobState::succeeded);
  EXPECT_EQ(all[1].array_index(), 5U);
  EXPECT_EQ(all[1].exit_status(), 5);
  EXPECT_TRUE(client.list({}).empty());
  EXPECT_GE(client.list().size(), 2U);
}

TEST(JobClient, AJobFileCanBeUploadedAndOverridden) {
  directories::TemporaryDirectory directory;
  std::ofstream(directory.path() + "/input") << "text ";
  std::ofstream(directory.path() + "/job.yaml") << "command: cat input; echo $A; touch made\nenv: {A: 1}\n";
  EXPECT_EQ(run(Job::from_file(directory.path() + "/job.yaml").env("A", "2").upload_workdir()).output,
            "text 2\n");
  EXPECT_FALSE(std::filesystem::exists(directory.path() + "/made"));
}

TEST(JobClient, ThreadsShareAClient) {
  const Client client;
  auto submit_and_wait = [&] { return client.wait(client.submit(shell("true"))).state(); };
  auto other = std::async(std::launch::async, submit_and_wait);
  EXPECT_EQ(submit_and_wait(), JobState::succeeded);
  EXPECT_EQ(other.get(), JobState::succeeded);
}

TEST(JobClient, ErrorsHaveTheirTypes) {
  Client client;
  std::size_t before = client.list().size();
  for (const Job& job : {Job({}), Job({""}), shell("true").cpus(-1), shell("true").memory(64),
                         shell("true").nodes(0), shell("true").array("x"), shell("true").queue("none"),
                         shell("true").env("A", std::string("a\0b", 3))})
    EXPECT_THROW(client.submit(job), InvalidArgument);
  EXPECT_THROW(shell("true").time_limit(0s), InvalidArgument);
  EXPECT_THROW(shell("true").array(""), InvalidArgument);
  EXPECT_EQ(client.list().size(), before);
  EXPECT_THROW(client.status(1'000'000), NotFound);
  EXPECT_THROW(client.stop(1'000'000), NotFound);
  EXPECT_THROW(Job::from_file("/nowhere/job.yaml"), NotFound);
}

}  // namespace
}  // namespace troupe::jobs
