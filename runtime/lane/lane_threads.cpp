#include "runtime/lane/lane_threads.h"

#include <csignal>

#include "runtime/call/running_code.h"

namespace troupe {

LaneThreads::Member::Member(LaneThreads& threads) : threads_(threads) {
  stack_t stack{};
  if (::sigaltstack(nullptr, &stack) == 0 &&
      (stack.ss_flags & SS_DISABLE) != 0) {  // A sanitizer has its own.
    stack = {signal_stack_.data(), 0, signal_stack_.size()};
    has_signal_stack_ = ::sigaltstack(&stack, nullptr) == 0;
  }
  std::lock_guard lock(threads_.mutex_);
  threads_.running_.push_back(&current());
}

LaneThreads::Member::~Member() {
  stack_t none{nullptr, SS_DISABLE, 0};
  if (has_signal_stack_) ::sigaltstack(&none, nullptr);
  std::lock_guard lock(threads_.mutex_);
  std::erase(threads_.running_, &current());
  threads_.changed_.notify_all();
}

bool LaneThreads::wait_for_exit(std::chrono::steady_clock::time_point deadline) {
  std::unique_lock lock(mutex_);
  return changed_.wait_until(lock, deadline, [this] { return running_.empty(); });
}

std::vector<std::string> LaneThreads::describe() {
  std::lock_guard lock(mutex_);
  std::vector<std::string> names;
  for (const Current* running : running_) {
    if (running->cell != nullptr) names.emplace_back(describe_running(*running).data());
  }
  if (names.empty()) names.emplace_back("a continuation or callback");
  return names;
}

}  // namespace troupe
