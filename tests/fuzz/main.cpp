// Runs the fuzz target that the first argument names on mutated inputs, or on the files that it is given.
// `--runs N` limits the number of inputs and `--seconds N` limits the CPU time. A failing input is saved as
// fuzz_NAME-SEED.input, or where --keep says, so that it can be replayed.
//
// With clang's libFuzzer (-DTROUPE_LIBFUZZER=ON) the program is built without this file. LLVM then drives the
// target that TROUPE_FUZZ_TARGET names.
#include <fcntl.h>
#include <signal.h>
#include <sys/time.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <charconv>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <optional>
#include <random>
#include <string>

#include "tests/fuzz/mutate.h"
#include "tests/fuzz/target.h"

// The sanitizers abort after a report, so that the input is saved. An allocation of more than 3GiB is a
// finding; the largest zstd window takes 2GiB.
// NOLINTBEGIN(bugprone-reserved-identifier)
extern "C" const char* __asan_default_options() { return "abort_on_error=1:max_allocation_size_mb=3072"; }
extern "C" const char* __ubsan_default_options() { return "abort_on_error=1:print_stacktrace=1"; }
// NOLINTEND(bugprone-reserved-identifier)

namespace troupe::fuzz {
namespace {

constexpr int kSecondsPerInput = 20;
constexpr std::size_t kMostDerived = 512;

const Target* target = nullptr;
Input current;
std::string keep;
std::atomic<int> seconds_used = 0;
std::atomic<int> input_started_at = 0;
std::atomic<int> stop_signal = 0;

// Whatever ends the process, its input is on disk.
void save_input(int signal) {
  int fd = ::open(keep.c_str(), O_WRONLY | O_CREAT | O_TRUNC, 0600);
  bool saved = fd >= 0 && ::write(fd, current.data(), current.size()) >= 0;
  ::dprintf(STDERR_FILENO, "fuzz: failed; input %s%s\n", saved ? "kept in " : "lost, no file ", keep.c_str());
  ::signal(signal, SIG_DFL);
  ::raise(signal);
}

void count_second(int) {
  require(++seconds_used - input_started_at <= kSecondsPerInput, "an input takes at most 20 CPU seconds");
}

// The first signal ends the run after the current input, and the second ends it at once.
void request_stop(int signal) {
  stop_signal = signal;
  ::signal(signal, SIG_DFL);
}

void handle_signals() {
  for (int signal : {SIGINT, SIGTERM}) ::signal(signal, request_stop);
  ::signal(SIGABRT, save_input);
#ifndef __SANITIZE_ADDRESS__  // AddressSanitizer reports these signals with a backtrace, and then aborts.
  for (int signal : {SIGSEGV, SIGBUS, SIGFPE, SIGILL}) ::signal(signal, save_input);
#endif
  ::signal(SIGPROF, count_second);
  itimerval every_cpu_second{{1, 0}, {1, 0}};
  ::setitimer(ITIMER_PROF, &every_cpu_second, nullptr);
}

void run_current() {
  input_started_at = seconds_used.load();
  target->run(current);
}

double cpu_seconds() { return static_cast<double>(std::clock()) / CLOCKS_PER_SEC; }

// Runs the seeds and then mutations. Half of the mutations start from a seed, because inputs that are mutated
// again and again soon fail the first check of a parser.
int run_all(std::uint64_t most_runs, std::optional<std::uint64_t> seconds, std::uint64_t seed) {
  const std::vector<Input> originals = target->seeds();
  std::vector<Input> derived = originals;
  std::mt19937_64 random(seed);
  auto pick = [&]() -> const Input& {
    const auto& pool = random() % 2 ? originals : derived;
    return pool[random() % pool.size()];
  };
  std::uint64_t runs = 0;
  std::uint64_t accepted = 0;
  for (; runs < most_runs && stop_signal == 0; ++runs) {
    if (seconds && runs % 64 == 0 && cpu_seconds() >= static_cast<double>(*seconds)) break;
    if (runs < originals.size()) {
      current = originals[runs];
    } else {
      current = pick();
      mutate(current, pick(), random);
    }
    run_current();
    bool was_accepted = take_accepted();
    accepted += was_accepted;
    if (random() % (was_accepted ? 4 : 64) != 0) continue;
    if (derived.size() < kMostDerived)
      derived.push_back(current);
    else
      derived[random() % derived.size()] = current;
  }
  std::printf("fuzz: %llu runs (%llu accepted) in %.1f CPU seconds, seed %llu: %s\n",
              static_cast<unsigned long long>(runs), static_cast<unsigned long long>(accepted), cpu_seconds(),
              static_cast<unsigned long long>(seed), stop_signal == 0 ? "ok" : "interrupted");
  std::fflush(stdout);
  if (stop_signal != 0) ::raise(stop_signal);
  return 0;
}

std::uint64_t number_of(const std::string& option, std::string_view text) {
  std::uint64_t number = 0;
  auto [end, error] = std::from_chars(text.begin(), text.end(), number);
  if (error == std::errc() && end == text.end()) return number;
  std::fprintf(stderr, "fuzz: %s must be an integer >= 0, got '%s'\n", option.c_str(),
               std::string(text).c_str());
  std::exit(2);
}

int main(int argc, char** argv) {
  std::optional<std::uint64_t> runs;
  std::optional<std::uint64_t> seconds;
  std::uint64_t seed = 1;
  std::vector<std::string> files;
  target = &find_target(argc > 1 ? argv[1] : "");
  for (int i = 2; i < argc; ++i) {
    std::string option = argv[i];
    bool more = i + 1 < argc;
    if (option == "--runs" && more)
      runs = number_of(option, argv[++i]);
    else if (option == "--seconds" && more)
      seconds = number_of(option, argv[++i]);
    else if (option == "--seed" && more)
      seed = number_of(option, argv[++i]);
    else if (option == "--keep" && more)
      keep = argv[++i];
    else if (option.rfind("--", 0) == 0) {
      std::fputs("usage: fuzz TARGET [--runs N] [--seconds N] [--seed S] [--keep FILE] [FILE...]\n", stderr);
      return 2;
    } else
      files.push_back(option);
  }
  if (keep.empty()) keep = "fuzz_" + std::string(target->name) + "-" + std::to_string(seed) + ".input";
  keep = std::filesystem::absolute(keep);  // A target may change the current directory.
  handle_signals();
  for (const auto& file : files) {
    std::ifstream in(file, std::ios::binary);
    if (!in) {
      std::fprintf(stderr, "fuzz: cannot read %s: %s\n", file.c_str(), std::strerror(errno));
      return 2;
    }
    current.assign(std::istreambuf_iterator<char>(in), {});
    run_current();
  }
  return files.empty() ? run_all(runs.value_or(seconds ? UINT64_MAX : 10'000), seconds, seed) : 0;
}

}  // namespace
}  // namespace troupe::fuzz

int main(int argc, char** argv) { return troupe::fuzz::main(argc, argv); }
