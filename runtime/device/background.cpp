#include "runtime/device/background.h"

#include <algorithm>
#include <condition_variable>
#include <future>
#include <map>
#include <mutex>
#include <thread>
#include <utility>

#include "core/os/signals.h"

namespace troupe {
namespace {

using Clock = std::chrono::steady_clock;

class Background {
 public:
  void post(std::function<void()> work, Clock::time_point at) {
    std::lock_guard lock(mutex_);
    work_.emplace(at, std::move(work));
    more_.notify_one();
    if (std::exchange(started_, true)) return;
    thread_without_signals([this] { run(); }).detach();
  }

 private:
  void run() {
    std::unique_lock lock(mutex_);
    for (;;) {
      if (work_.empty()) {
        more_.wait(lock);
        continue;
      }
      auto first = work_.begin();
      if (auto at = first->first; at > Clock::now()) {
        more_.wait_until(lock, at);
        continue;
      }
      auto work = std::move(first->second);
      work_.erase(first);
      lock.unlock();
      work();
      work = nullptr;
      lock.lock();
    }
  }

  std::mutex mutex_;
  std::condition_variable more_;
  std::multimap<Clock::time_point, std::function<void()>> work_;
  bool started_ = false;
};

void poll_and_release(std::function<bool()> is_unused, std::shared_ptr<const void> memory,
                      std::chrono::milliseconds pause) {
  static constexpr std::chrono::milliseconds kMaxPause{64};
  auto poll = [is_unused = std::move(is_unused), memory = std::move(memory), pause]() mutable {
    if (is_unused()) return;
    poll_and_release(std::move(is_unused), std::move(memory),
                     std::clamp(2 * pause, std::chrono::milliseconds(1), kMaxPause));
  };
  in_background(std::move(poll), pause);
}

}  // namespace

void in_background(std::function<void()> work, std::chrono::milliseconds after) {
  static auto* one = new Background;  // outlives every thread
  one->post(std::move(work), Clock::now() + after);
}

void release_when(std::function<bool()> is_unused, std::shared_ptr<const void> memory) {
  poll_and_release(std::move(is_unused), std::move(memory), {});
}

void wait_for_background(std::chrono::milliseconds timeout) {
  auto reached = std::make_shared<std::promise<void>>();
  auto future = reached->get_future();
  in_background([reached] { reached->set_value(); });
  future.wait_for(timeout);
}

}  // namespace troupe
