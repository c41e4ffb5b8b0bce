// That the program itself is to make room for others.
//
// Owners: the run, and the handler of on_preempt(), which outlasts it and calls wait() on a thread of its
// own.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <string>
#include <thread>

#include "actors/train/report/announce.h"

namespace troupe::train {

struct PreemptionNotice {
  std::atomic<bool> is_given{false}, is_over{false};
  std::atomic<bool> may_go{true};  // nothing has been done since the last checkpoint, or nothing can be saved
  std::atomic<std::uint64_t> step{0}, saved_step{0};

  void wait(std::chrono::milliseconds left) {
    if (is_over) return;
    is_given = true;
    for (auto end = std::chrono::steady_clock::now() + left;
         !may_go && std::chrono::steady_clock::now() < end;)
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    std::string text = "training was preempted after " + std::to_string(step) + " steps";
    if (saved_step < step) text += ", but its last checkpoint is from step " + std::to_string(saved_step);
    announce(text);
  }
};

}  // namespace troupe::train
