// Connecting ranks sleep while they wait, and report a lack of file descriptors to the affected ranks.
#include <gtest/gtest.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdio>

#include "core/base/clock.h"
#include "core/os/fd.h"
#include "runtime/group/rank_dialer.h"
#include "tests/unit/runtime/group/world.h"

namespace troupe::test {
namespace {

TEST(GroupDescriptors, AWokenRankChecksOnceAndSleepsAgain) {
  RankDialer sockets(0, 2, "127.0.0.1", test_token());
  ASSERT_TRUE(sockets.listen());
  UniqueFd wake(::eventfd(1, EFD_NONBLOCK | EFD_CLOEXEC));
  std::int64_t until = steady_ns() + 200'000'000;
  int checks = 0;
  auto made = sockets.connect({"", ""}, wake.get(), [&] { return until; }, [&] { return ++checks < 0; });
  EXPECT_EQ(made.missing, std::vector<int>{1});
  EXPECT_LT(checks, 20);
}

// While it exists, only about this many more files can be opened.
class FewDescriptors {
 public:
  explicit FewDescriptors(int more) {
    UniqueFd next(::dup(0));
    ::getrlimit(RLIMIT_NOFILE, &before_);
    rlimit few{static_cast<rlim_t>(next.get() + more), before_.rlim_max};
    ::setrlimit(RLIMIT_NOFILE, &few);
  }
  ~FewDescriptors() { ::setrlimit(RLIMIT_NOFILE, &before_); }

 private:
  rlimit before_{};
};

// Runs one of four ranks, which repeatedly split into two pairs. The last rank gets a few more descriptors
// each time. Returns the error, or an empty string.
std::string split_with_few(const std::filesystem::path& directory, int rank) {
  constexpr int kMore = 16;
  CommunicatorOptions options;
  options.rank = rank;
  options.size = 4;
  options.token = test_token();
  options.limit = std::chrono::seconds(60);
  Communicator group(options, folder_exchange(directory, rank, 4));
  if (auto result = group.connect().wait(); !result) return text_of(result);
  int failed = 0;
  for (int more = 0; more <= kMore; ++more) {
    auto part = std::make_shared<SubGroup>();
    Result<void> result;
    {
      std::optional<FewDescriptors> few;
      if (rank == 3) few.emplace(more);
      result = group.split(rank / 2, 0, part).wait();
    }
    if (!result) {
      ++failed;
      if (rank < 2) return "the other pair failed too: " + text_of(result);
      if (!contains(text_of(result), "rank 1") || !contains(text_of(result), "ulimit -n"))
        return "an error that says too little: " + text_of(result);
    } else if (auto sum = part->communicator->barrier().wait(); !sum) {
      return "the part does not work: " + text_of(sum);
    }
    if (auto all = group.barrier().wait(); !all) return "the group does not go on: " + text_of(all);
  }
  if (rank >= 2 && (failed == 0 || failed > kMore)) return std::to_string(failed) + " splits failed";
  return "";
}

TEST(GroupDescriptors, RunningOutFailsOnlyTheRanksSubgroup) {
#ifdef __SANITIZE_ADDRESS__
  GTEST_SKIP() << "the checks of -fsanitize=undefined need file descriptors too";
#endif
  Folder directory;
  std::vector<pid_t> ranks;
  for (int rank = 0; rank < 4; ++rank) {
    ranks.push_back(::fork());
    if (ranks.back() != 0) continue;
    ::alarm(100);
    std::string wrong = split_with_few(directory.path(), rank);
    if (!wrong.empty()) std::fprintf(stderr, "rank %d: %s\n", rank, wrong.c_str());
    ::_exit(wrong.empty() ? 0 : 1);
  }
  for (pid_t pid : ranks) {
    int status = 0;
    ::waitpid(pid, &status, 0);
    EXPECT_TRUE(WIFEXITED(status) && WEXITSTATUS(status) == 0) << status;
  }
}

// The other ranks receive the reason instead of waiting for the deadline.
TEST(GroupDescriptors, OtherRanksLearnWhyARankCannotConnect) {
  Watchdog watchdog;
  Meeting meeting(3);
  std::vector<std::thread> threads;
  threads.reserve(3);
  for (int rank = 0; rank < 3; ++rank) {
    threads.emplace_back([&, rank] {
      CommunicatorOptions options;
      options.rank = rank;
      options.size = 3;
      options.token = test_token();
      if (rank == 1) options.host = "203.0.113.7";  // No machine has this address.
      Communicator group(options, meeting.exchange(rank));
      auto result = group.connect(std::chrono::hours(1)).wait();
      ASSERT_FALSE(result);
      EXPECT_TRUE(contains(text_of(result), "rank 1 cannot listen on 203.0.113.7")) << text_of(result);
    });
  }
  for (auto& thread : threads) thread.join();
}

}  // namespace
}  // namespace troupe::test
