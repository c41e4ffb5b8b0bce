// A control thread's loop whose clock the test moves.
#pragma once

#include <gtest/gtest.h>
#include <kj/debug.h>
#include <kj/timer.h>

#include "core/control/executor.h"

namespace troupe {

class HandLoop final : public Executor, private kj::TaskSet::ErrorHandler {
 public:
  void post(std::move_only_function<void()> work) override { tasks_.add(kj::evalLater(std::move(work))); }
  kj::Timer& timer() override { return timer_; }
  void spawn(const char*, kj::Promise<void> promise) override { tasks_.add(kj::mv(promise)); }
  void settle() { scope_.poll(); }
  void pass(kj::Duration time) {
    settle();
    timer_.advanceTo(timer_.now() + time);
    settle();
  }

 private:
  void taskFailed(kj::Exception&& failure) override { ADD_FAILURE() << kj::str(failure).cStr(); }

  kj::EventLoop loop_;
  kj::WaitScope scope_{loop_};
  kj::TimerImpl timer_{kj::origin<kj::TimePoint>()};
  kj::TaskSet tasks_{*this};
};

}  // namespace troupe
