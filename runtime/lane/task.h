// Work handed to a lane by other threads: an intrusive, lock-free queue with many producers and one consumer.
// A task is owned by the queue from push until the consumer runs it; run() disposes of the task.
#pragma once

#include <atomic>
#include <utility>

#include "core/base/pool.h"
#include "core/base/thread_sanitizer.h"

namespace troupe {

class LaneTask {
 public:
  virtual void run_task() = 0;
  // The lane ended before the task ran: free what it holds, complete what waits for it.
  virtual void drop_task() = 0;

 protected:
  ~LaneTask() = default;

 private:
  friend class TaskQueue;
  LaneTask* next_ = nullptr;
};

class TaskQueue {
 public:
  // Any thread.
  void push(LaneTask* task) {
    tsan::release(&head_);
    task->next_ = head_.load(std::memory_order_relaxed);
    while (!head_.compare_exchange_weak(task->next_, task, std::memory_order_seq_cst,
                                        std::memory_order_relaxed)) {
    }
  }
  bool empty() const { return head_.load(std::memory_order_seq_cst) == nullptr; }

  // The consumer: runs what was there, oldest first, and returns how many. A task may do the same: then it
  // runs those behind it first.
  int run_all() {
    return drain([](LaneTask* task) { task->run_task(); });
  }
  int drop_all() {
    return drain([](LaneTask* task) { task->drop_task(); });
  }

 private:
  int drain(void (*each)(LaneTask*)) {
    if (head_.load(std::memory_order_relaxed) != nullptr) take();
    int count = 0;
    while (LaneTask* task = first_) {
      first_ = task->next_;
      each(task);
      ++count;
    }
    return count;
  }

  // Puts the new ones, which are the newest first, behind those that were taken before.
  void take();

  std::atomic<LaneTask*> head_{nullptr};
  LaneTask *first_ = nullptr, *last_ = nullptr;  // the consumer's: taken and not run yet
};

// A task made of a callable, for rare work.
template <class F>
class FunctionTask final : public LaneTask, public Pooled {
 public:
  explicit FunctionTask(F f) : f_(std::move(f)) {}
  void run_task() override {
    F f = std::move(f_);
    delete this;
    f();
  }
  void drop_task() override { delete this; }

 private:
  F f_;
};

}  // namespace troupe
