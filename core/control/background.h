// A thread for blocking work, such as file I/O, which the control thread must not do.
//
// Only the control thread may create, use and destroy it. The destructor waits for all submitted work.
#pragma once

#include <kj/async.h>

#include <condition_variable>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <queue>
#include <thread>

namespace troupe {

// Returns a promise for the calling thread, and a task that any thread can run once to resolve it with the
// result of `work`. The result is passed in a std::future, because ThreadSanitizer does not see the
// synchronization inside libkj.
template <class R>
std::pair<kj::Promise<R>, std::function<void()>> cross_thread_task(std::function<R()> work) {
  auto done = kj::newPromiseAndCrossThreadFulfiller<void>();
  auto fulfiller = std::make_shared<decltype(done.fulfiller)>(kj::mv(done.fulfiller));
  auto task = std::make_shared<std::packaged_task<R()>>(std::move(work));
  auto promise = done.promise.then([result = task->get_future()]() mutable { return result.get(); });
  return {kj::mv(promise), [task, fulfiller] {
            (*task)();
            (*fulfiller)->fulfill();
          }};
}

class Background {
 public:
  Background() : thread_([this] { run_all(); }) {}
  ~Background();
  Background(const Background&) = delete;
  Background& operator=(const Background&) = delete;

  // Work runs in submission order, and must not throw.
  template <class R>
  kj::Promise<R> run(std::function<R()> work) {
    auto [promise, task] = cross_thread_task(std::move(work));
    add(std::move(task));
    return kj::mv(promise);
  }

 private:
  void add(std::function<void()> work);
  void run_all();

  std::mutex mutex_;
  std::condition_variable has_work_;
  std::queue<std::function<void()>> waiting_;
  bool ends_ = false;
  std::thread thread_;  // It is last because it uses the other members.
};

}  // namespace troupe
