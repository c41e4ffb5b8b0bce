// Collectives between processes of this machine, against the same all-reduce with PyTorch's Gloo backend.
#include <fcntl.h>
#include <fmt/core.h>
#include <sched.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <thread>

#include "core/base/clock.h"
#include "core/os/fd.h"
#include "runtime/group/communicator.h"
#include "tools/bench/harness.h"

extern "C" const char kAllReducePeer[];

namespace troupe::bench {
namespace {

// The ranks meet in a folder: a file each.
class FolderExchange final : public Exchange {
 public:
  FolderExchange(std::filesystem::path folder, int rank, int size)
      : folder_(std::move(folder)), rank_(rank), size_(size) {}

  Result<std::vector<std::string>> all_gather(const std::string& mine, std::int64_t deadline_ns) override {
    auto draft = folder_ / ("draft" + std::to_string(rank_));
    std::ofstream(draft, std::ios::binary) << mine;
    std::filesystem::rename(draft, folder_ / std::to_string(rank_));
    std::vector<std::string> all;
    while (all.size() < static_cast<std::size_t>(size_)) {
      if (steady_ns() > deadline_ns) return Error(ErrorKind::deadline_exceeded, "not all ranks joined");
      std::ifstream file(folder_ / std::to_string(all.size()), std::ios::binary);
      if (file)
        all.emplace_back(std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>());
      else
        std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
    return all;
  }
  void cancel(const Error&) override {}

 private:
  const std::filesystem::path folder_;
  const int rank_, size_;
};

// Of the ranks, which are forked from this process. Drawing it at startup would keep workers from being
// forked.
const Token& ranks_token() {
  static const Token token = *Token::random();
  return token;
}

// Under tools/bench/hosts, this moves the first half of the ranks to the near host and the others to the far
// one. Returns the address of the rank's host.
std::string enter_host(int rank, int size) {
  const char* prefix = std::getenv("TROUPE_BENCH_NAMESPACES");
  if (prefix == nullptr) return "127.0.0.1";
  int host = 2 * rank / size;
  UniqueFd network(::open((prefix + std::to_string(host)).c_str(), O_RDONLY | O_CLOEXEC));
  if (!network || ::setns(network.get(), CLONE_NEWNET) != 0) {
    std::perror("bench: cannot enter a network namespace");
    std::_Exit(1);
  }
  return "10.91.7." + std::to_string(host + 1);
}

// Operations a second, of rank 0, after some that do not count.
double rate(int rounds, const std::function<void()>& round) {
  for (int i = 0; i < std::max(rounds / 10, 1); ++i) round();
  double begin = seconds_now();
  for (int i = 0; i < rounds; ++i) round();
  return rounds / (seconds_now() - begin);
}

double with_troupe(const std::filesystem::path& folder, int rank, int size, std::int64_t count, int rounds) {
  CommunicatorOptions options;
  options.token = ranks_token();
  options.rank = rank;
  options.size = size;
  options.host = enter_host(rank, size);
  Communicator group(options, std::make_shared<FolderExchange>(folder, rank, size));
  Tensor tensor = Tensor::zeros(DType::f32, {count});
  auto good = [](Result<void> result) {
    if (result) return;
    std::fprintf(stderr, "bench: %s\n", result.error().describe().c_str());
    std::_Exit(1);
  };
  good(group.connect().wait());
  double value = rate(rounds, [&] {
    Operation operation;
    operation.kind = OpKind::all_reduce;
    operation.in = operation.out = tensor;
    good(group.run(std::move(operation)));
  });
  good(group.barrier().wait());
  return value;
}

double with_gloo(const std::filesystem::path& folder, int rank, int size, std::int64_t count, int rounds) {
  std::string command =
      fmt::format("python3 '{}' '{}' {} {} {} {} {}", kAllReducePeer, (folder / "store").string(),
                  enter_host(rank, size), rank, size, count, rounds);
  FILE* out = ::popen(command.c_str(), "r");
  double value = 0;
  if (out == nullptr || std::fscanf(out, "%lf", &value) != 1 || ::pclose(out) != 0) {
    std::fprintf(stderr, "bench: the baseline failed; it needs PyTorch in python3\n");
    std::_Exit(1);
  }
  return value;
}

using Program = double (*)(const std::filesystem::path&, int, int, std::int64_t, int);

double measure(Program program, int size, std::int64_t count, int rounds) {
  std::string folder = (std::filesystem::temp_directory_path() / "troupe_bench_XXXXXX").string();
  int answer[2];
  if (::mkdtemp(folder.data()) == nullptr || ::pipe(answer) != 0) {
    std::perror("bench: ranks");
    std::exit(1);
  }
  (void)ranks_token();
  std::vector<pid_t> ranks;
  for (int rank = 0; rank < size; ++rank) {
    pid_t pid = ::fork();
    if (pid == 0) {
      double value = program(folder, rank, size, count, rounds);
      bool told = rank != 0 || ::write(answer[1], &value, sizeof value) == sizeof value;
      ::_exit(told ? 0 : 1);
    }
    ranks.push_back(pid);
  }
  ::close(answer[1]);
  double value = 0;
  bool good = ::read(answer[0], &value, sizeof value) == sizeof value;
  ::close(answer[0]);
  for (pid_t pid : ranks) {
    int status = 0;
    ::waitpid(pid, &status, 0);
    good = good && status == 0;
  }
  std::error_code ignored;
  std::filesystem::remove_all(folder, ignored);
  if (!good) {
    std::fprintf(stderr, "bench: a rank failed\n");
    std::exit(1);
  }
  return value;
}

Case all_reduce(const char* name, const char* what, int size, std::int64_t bytes, int rounds) {
  Case one{name, "1/s", what, [=] { return measure(with_troupe, size, bytes / 4, rounds); },
           [=] { return measure(with_gloo, size, bytes / 4, rounds); }};
  one.cluster = false;
  return one;
}

}  // namespace

std::vector<Case> group_cases() {
  return {
      all_reduce("allreduce_4k", "all-reduce of 4 KiB of f32, 2 ranks; floor: PyTorch's Gloo", 2, 4 << 10,
                 1000),
      all_reduce("allreduce_4k_x4", "all-reduce of 4 KiB of f32, 4 ranks", 4, 4 << 10, 600),
      all_reduce("allreduce_64m", "all-reduce of 64 MiB of f32, 2 ranks; floor: PyTorch's Gloo", 2, 64 << 20,
                 8),
      all_reduce("allreduce_64m_x4", "all-reduce of 64 MiB of f32, 4 ranks", 4, 64 << 20, 5),
  };
}

}  // namespace troupe::bench
