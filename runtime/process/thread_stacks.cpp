#include "runtime/process/thread_stacks.h"

#include <execinfo.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <mutex>
#include <thread>
#include <vector>

#include "runtime/call/backtrace.h"

namespace troupe {
namespace {

constexpr int kMaxStackFrames = 64, kSignalFrames = 2;
constexpr std::size_t kMaxFrameLine = 300;
constexpr std::chrono::milliseconds kThreadTimeout{500}, kAllThreadsTimeout{10'000};

// The handler of the requested thread claims this, so a handler that runs too late changes nothing.
struct StackRequest {
  std::atomic<pid_t> thread{0};
  std::atomic<int> depth{-1};
  std::array<void*, kMaxStackFrames> frames{};
} stack_request;

int stack_signal() { return SIGRTMAX - 3; }

void record_own_stack(int /*signal*/) {
  int error = errno;
  pid_t own = ::gettid();
  if (stack_request.thread.compare_exchange_strong(own, 0))
    stack_request.depth = ::backtrace(stack_request.frames.data(), kMaxStackFrames);
  errno = error;
}

bool install_stack_handler() {
  struct sigaction action{};
  ::sigaction(stack_signal(), nullptr, &action);
  if (action.sa_handler != SIG_DFL) return action.sa_handler == record_own_stack;
  void* frame = nullptr;
  ::backtrace(&frame, 1);  // The first call loads a library, which a signal handler must not do.
  action.sa_handler = record_own_stack;
  action.sa_flags = SA_RESTART;
  return ::sigaction(stack_signal(), &action, nullptr) == 0;
}

bool takes_stack_signal(pid_t thread) {
  std::ifstream status(fmt::format("/proc/self/task/{}/status", thread));
  for (std::string line; std::getline(status, line);) {
    if (line.starts_with("SigBlk:"))
      return (std::stoull(line.substr(7), nullptr, 16) >> (stack_signal() - 1) & 1) == 0;
  }
  return false;
}

// Returns no frames if the thread does not respond. Sets `is_stuck` if it may still write its frames later.
std::vector<void*> frames_of_thread(pid_t thread, bool& is_stuck) {
  stack_request.depth = -1;
  stack_request.thread = thread;
  bool is_sent = ::syscall(SYS_tgkill, ::getpid(), thread, stack_signal()) == 0;
  auto end = std::chrono::steady_clock::now() + kThreadTimeout;
  while (is_sent && stack_request.depth < 0 && std::chrono::steady_clock::now() < end)
    std::this_thread::sleep_for(std::chrono::microseconds(200));
  bool is_claimed = stack_request.thread.exchange(0) == 0;
  int depth = stack_request.depth;
  is_stuck = is_claimed && depth < 0;
  if (depth <= kSignalFrames) return {};
  std::vector<void*> frames(stack_request.frames.begin() + kSignalFrames,
                            stack_request.frames.begin() + depth);
  return frames;
}

struct SharedStack {
  std::vector<void*> frames;
  std::vector<pid_t> threads;
};

}  // namespace

std::string describe_thread_stacks() {
  static std::mutex mutex;
  static bool is_stuck = false;
  std::lock_guard lock(mutex);
  if (!install_stack_handler())
    return "no stacks are available, because the program uses the signal SIGRTMAX-3\n";
  is_stuck = is_stuck && stack_request.depth < 0;
  std::vector<pid_t> threads;
  std::error_code error;
  for (std::filesystem::directory_iterator at("/proc/self/task", error), end; !error && at != end;
       at.increment(error))
    threads.push_back(std::stoi(at->path().filename().string()));
  std::erase_if(threads, [](pid_t thread) { return thread == ::gettid() || !takes_stack_signal(thread); });
  std::vector<SharedStack> stacks;
  auto end = std::chrono::steady_clock::now() + kAllThreadsTimeout;
  for (pid_t thread : threads) {
    std::vector<void*> frames;
    if (!is_stuck && std::chrono::steady_clock::now() < end) frames = frames_of_thread(thread, is_stuck);
    auto same = std::ranges::find(stacks, frames, &SharedStack::frames);
    (same != stacks.end() ? *same : stacks.emplace_back(SharedStack{std::move(frames), {}}))
        .threads.push_back(thread);
  }
  if (stacks.empty()) return "no stacks are available, because all threads block the signal SIGRTMAX-3\n";
  std::string text;
  for (const SharedStack& stack : stacks) {
    text +=
        fmt::format("thread{} {}:\n", stack.threads.size() == 1 ? "" : "s", fmt::join(stack.threads, ", "));
    if (stack.frames.empty()) {
      text += "  no response; it may be blocked in a driver or a file system\n";
      continue;
    }
    for (const std::string& line : describe_all_frames(stack.frames))
      text += line.size() <= kMaxFrameLine ? fmt::format("  {}\n", line)
                                           : fmt::format("  {} ... {}\n", line.substr(0, kMaxFrameLine / 2),
                                                         line.substr(line.size() - kMaxFrameLine / 2));
    if (stack.frames.size() == kMaxStackFrames - kSignalFrames) text += "  (deeper frames are omitted)\n";
  }
  return text;
}

}  // namespace troupe
