// Records that the driver itself is being preempted.
//
// Owners: the run, and the handler of on_preempt(), which outlives it and calls wait() on its own thread.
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
  std::atomic<bool> may_exit{true};  // All work is saved, or saving is impossible.
  std::atomic<std::uint64_t> step{0}, saved_step{0};

  void wait(std::chrono::milliseconds left) {
    if (is_over) return;
    is_given = true;
    for (auto end = std::chrono::steady_clock::now() + left;
         !may_exit && std::chrono::steady_clock::now() < end;)
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    std::string text = "training was preempted after " + std::to_string(step) + " steps";
    if (saved_step < step) text += ", but its last checkpoint is from step " + std::to_string(saved_step);
    announce(text);
  }
};

}  // namespace troupe::train
