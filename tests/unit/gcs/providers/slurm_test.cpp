// The provider with scripts in place of Slurm's commands, for behavior that needs a newer Slurm or several
// clusters. tests/autoscaler/slurm_test.py uses a real Slurm.
#include "gcs/providers/slurm.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>

#include "core/control/kj_error.h"
#include "gcs/providers/command.h"

namespace troupe::gcs {
namespace {

class SlurmProviderTest : public testing::Test {
 protected:
  ~SlurmProviderTest() noexcept override {}
  void SetUp() override {
    directory_ = testing::TempDir() + "troupe-slurm-XXXXXX";
    ASSERT_NE(::mkdtemp(directory_.data()), nullptr);
    const char* path = std::getenv("PATH");
    old_path_ = path == nullptr ? "/usr/bin:/bin" : path;
    ::setenv("PATH", (directory_ + ":" + old_path_).c_str(), 1);
    ::unsetenv("SLURM_JOB_END_TIME");
  }
  void TearDown() override {
    ::setenv("PATH", old_path_.c_str(), 1);
    ::unsetenv("SQUEUE_PARTITION");
    ::unsetenv("SLURM_JOB_END_TIME");
    std::filesystem::remove_all(directory_);
  }

  // Installs a command that records its arguments and then runs `body`.
  void install(const std::string& name, const std::string& body) {
    std::string path = directory_ + "/" + name;
    std::ofstream(path) << "#!/bin/sh\necho \"$*\" >> \"$0.calls\"\n" << body << "\n";
    std::filesystem::permissions(path, std::filesystem::perms::owner_all);
  }
  std::string calls(const std::string& name) const {
    std::ifstream file(directory_ + "/" + name + ".calls");
    return std::string(std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>());
  }
  // Returns the notes of the listed machines, or the error.
  std::string list(SlurmProvider& provider) {
    auto notes = [](const std::vector<Machine>& machines) {
      std::string text;
      for (const Machine& machine : machines) text += machine.note;
      return text;
    };
    auto failure = [](kj::Exception&& exception) { return error_of(exception).message; };
    return provider.list().then(kj::mv(notes), kj::mv(failure)).wait(scope_);
  }
  // Runs the batch script with echo in place of the troupe command.
  std::string node_command_line(const NodeType& type) const {
    CommandOptions how;
    how.input = batch_script(node_, type);
    auto output = run_command({"sh"}, how);
    return output ? *output : output.error().message;
  }

  std::string directory_;
  std::string old_path_;
  SlurmNode node_{"a-1", "t-", "echo", "/home/a", "auto"};
  std::set<std::string> default_cluster_ = {std::string()};
  kj::EventLoop loop_;
  kj::WaitScope scope_{loop_};
};

TEST_F(SlurmProviderTest, ListsOnlyOwnJobsAndIgnoresTheUsersFilters) {
  ::setenv("SQUEUE_PARTITION", "other", 1);
  install("squeue", "[ -n \"$SQUEUE_PARTITION\" ] || echo 'troupe-job|7|CONFIGURING|t-a-1|None'");
  SlurmProvider provider(node_, default_cluster_);
  EXPECT_EQ(list(provider), "Slurm job 7 is CONFIGURING");
  EXPECT_EQ(calls("squeue"), "--me --all --states=all --noheader --format=troupe-job|%i|%T|%j|%r\n");
}

TEST_F(SlurmProviderTest, AnUnreachableControllerIsAnErrorWhateverTheExitStatus) {
  SlurmProvider provider(node_, default_cluster_);
  for (const char* ending : {"exit 0", "exit 1"}) {
    install("squeue",
            std::string("echo 'slurm_load_jobs error: Unable to contact slurm controller' >&2; ") + ending);
    EXPECT_THAT(list(provider), testing::HasSubstr("Unable to contact slurm controller")) << ending;
  }
}

TEST_F(SlurmProviderTest, JobsAreListedAndCanceledOnTheirCluster) {
  install("sbatch", "echo '7;far'");
  install("squeue", "case \"$*\" in *--clusters=far) echo 'troupe-job|7|RUNNING|t-a-1|None';; esac");
  install("scancel", "");
  SlurmProvider provider(node_, default_cluster_);
  provider.launch("a-1", NodeType()).wait(scope_);
  provider.end("a-1").wait(scope_);
  EXPECT_EQ(list(provider), "Slurm job 7 is RUNNING");

  SlurmProvider restarted(node_, std::set<std::string>{std::string("far")});
  EXPECT_EQ(list(restarted), "Slurm job 7 is RUNNING");
  restarted.end("a-1").wait(scope_);
  EXPECT_EQ(calls("scancel"), "--clusters=far 7\n--clusters=far 7\n");
}

TEST_F(SlurmProviderTest, AFinishedJobHidesNoReplacementAndIsForgotten) {
  install("squeue", "echo 'troupe-job|8|PENDING|t-a-1|None'; echo 'troupe-job|7|FAILED|t-a-1|None'");
  SlurmProvider provider(node_, default_cluster_);
  EXPECT_EQ(list(provider), "Slurm job 8 is PENDING");
  install("squeue", "echo 'troupe-job|8|FAILED|t-a-1|NonZeroExitCode'");
  EXPECT_EQ(list(provider), "Slurm job 8 is FAILED (NonZeroExitCode)");
  provider.end("a-1").wait(scope_);
  EXPECT_EQ(list(provider), "");
}

TEST_F(SlurmProviderTest, ANodeAdvertisesItsRemainingTimeLessTheGracePeriod) {
  NodeType type;
  install("squeue", "echo UNLIMITED");
  EXPECT_THAT(node_command_line(type), testing::EndsWith("--grace-period 50s\n"));
  type.lifetime = 1'740'000;
  install("squeue", "exit 1");
  EXPECT_THAT(node_command_line(type), testing::EndsWith("--lifetime 1740s\n"));
  install("squeue", "echo 9:08");
  EXPECT_THAT(node_command_line(type), testing::EndsWith("--lifetime 488s\n"));
  install("squeue", "echo 1-02:00:09");
  EXPECT_THAT(node_command_line(type), testing::EndsWith("--lifetime 93549s\n"));
  install("date", "echo 1000");
  ::setenv("SLURM_JOB_END_TIME", "1600", 1);
  EXPECT_THAT(node_command_line(type), testing::EndsWith("--lifetime 540s\n"));
  ::setenv("SLURM_JOB_END_TIME", "1030", 1);
  EXPECT_THAT(node_command_line(type), testing::EndsWith("--lifetime 1s\n"));
}

}  // namespace
}  // namespace troupe::gcs
