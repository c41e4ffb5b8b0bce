#include "core/os/journal_thread.h"

#include "core/os/signals.h"

namespace troupe {

JournalThread::JournalThread(Linger linger)
    : linger_(std::move(linger)), thread_(thread_without_signals([this] { loop(); })) {}

JournalThread::~JournalThread() {
  {
    std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  posted_.notify_one();
  thread_.join();
}

void JournalThread::post(Job job) {
  bool wake = false;
  {
    std::lock_guard lock(mutex_);
    wake = jobs_.empty();
    jobs_.push_back(std::move(job));
    has_new_job_ = true;
  }
  if (wake) posted_.notify_one();
}

void JournalThread::loop() {
  std::unique_lock lock(mutex_);
  while (!stopping_) {
    while (!later_.empty() && later_.begin()->first <= Clock::now()) {
      jobs_.push_back(std::move(later_.begin()->second));
      later_.erase(later_.begin());
    }
    if (jobs_.empty()) {
      if (later_.empty())
        posted_.wait(lock);
      else
        posted_.wait_until(lock, later_.begin()->first);
      continue;
    }
    Job job = std::move(jobs_.front());
    jobs_.pop_front();
    has_new_job_ = !jobs_.empty();
    lock.unlock();
    Again again = job();
    if (!again) job = nullptr;  // what it holds goes outside the lock
    if (linger_) linger_(has_new_job_);
    lock.lock();
    if (again) later_.emplace(Clock::now() + *again, std::move(job));
  }
}

}  // namespace troupe
