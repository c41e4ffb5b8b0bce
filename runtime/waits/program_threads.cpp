#include "runtime/waits/program_threads.h"

#include <fmt/core.h>
#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <string>

namespace troupe {
namespace {

struct ThreadStatus {
  bool blocks_signals = false;
  std::uint64_t wakeups = 0;
};

ThreadStatus status_of_thread(pid_t thread) {
  ThreadStatus status;
  std::ifstream file(fmt::format("/proc/self/task/{}/status", thread));
  for (std::string line; std::getline(file, line);) {
    const char* value = line.c_str() + line.find(':') + 1;
    // A program that handles signals on one thread blocks only those signals in its other threads.
    if (line.starts_with("SigBlk:"))
      status.blocks_signals = (std::strtoull(value, nullptr, 16) >> (SIGRTMAX - 1) & 1U) != 0;
    if (line.starts_with("voluntary_ctxt_switches:")) status.wakeups = std::strtoull(value, nullptr, 10);
  }
  return status;
}

bool is_eventfd(std::uint64_t descriptor) {
  std::error_code error;
  return std::filesystem::read_symlink(fmt::format("/proc/self/fd/{}", descriptor), error) ==
         "anon_inode:[eventfd]";
}

// Locks, condition variables and joins all end in futex(2).
bool waits_for_another_thread(pid_t thread, const std::vector<pid_t>& threads, bool awaits_jobs) {
  std::ifstream file(fmt::format("/proc/self/task/{}/syscall", thread));
  std::int64_t number = -1;
  std::array<std::uint64_t, 4> arguments{};
  file >> number >> std::hex;
  for (std::uint64_t& argument : arguments) file >> argument;
  if (!file) return false;
  if (number == SYS_read) return awaits_jobs && is_eventfd(arguments[0]);
  const auto [address, operation, value, timeout] = arguments;
  const std::uint64_t command = operation & 0x7fU;
  if (number != SYS_futex || timeout != 0 || (command != FUTEX_WAIT && command != FUTEX_WAIT_BITSET))
    return false;
  // Another process could wake a shared futex, except the one by which a thread is joined.
  return (operation & FUTEX_PRIVATE_FLAG) != 0 || std::ranges::count(threads, static_cast<pid_t>(value)) > 0;
}

}  // namespace

std::optional<std::uint64_t> wakeups_of_blocked_threads(const std::vector<pid_t>& known, bool awaits_jobs) {
  std::vector<pid_t> threads;
  std::error_code error;
  for (std::filesystem::directory_iterator at("/proc/self/task", error), end; !error && at != end;
       at.increment(error))
    threads.push_back(std::stoi(at->path().filename().string()));
  if (error) return std::nullopt;
  const auto own = ::gettid();
  // If the main thread blocks all signals, the program's other threads cannot be told from a library's.
  if (own != ::getpid() && status_of_thread(::getpid()).blocks_signals) return std::nullopt;
  std::uint64_t wakeups = 0;
  for (pid_t thread : threads) {
    if (thread == own || std::ranges::count(known, thread) > 0) continue;
    ThreadStatus status = status_of_thread(thread);
    if (status.blocks_signals) continue;
    if (!waits_for_another_thread(thread, threads, awaits_jobs)) return std::nullopt;
    wakeups += status.wakeups;
  }
  return wakeups;
}

}  // namespace troupe
