// Passes items from any thread to a coroutine of an actor.
//
// Owner: both sides. Thread: any may push; one coroutine at a time waits.
#pragma once

#include <deque>
#include <mutex>
#include <optional>

#include "troupe/future.h"

namespace troupe::serve {

template <class T>
class Inbox {
 public:
  void push(T item) {
    std::unique_lock lock(mutex_);
    std::optional<Promise<T>> waiting = std::exchange(waiting_, std::nullopt);
    if (!waiting) return items_.push_back(std::move(item));
    lock.unlock();
    waiting->set_value(std::move(item));
  }

  Future<T> next() {
    Promise<T> promise;
    Future<T> future = promise.future();
    std::lock_guard lock(mutex_);
    if (items_.empty()) {
      waiting_ = std::move(promise);
    } else {
      promise.set_value(std::move(items_.front()));
      items_.pop_front();
    }
    return future;
  }

 private:
  std::mutex mutex_;
  std::deque<T> items_;
  std::optional<Promise<T>> waiting_;
};

}  // namespace troupe::serve
