// Process-directed signals belong to the program. The runtime's threads block them, so that the program can
// use sigwait or a signalfd. Thread-safe.
#pragma once

#include <csignal>
#include <thread>
#include <utility>

#include "core/base/thread_sanitizer.h"

namespace troupe {

// Blocks signals during its lifetime, in this thread and the threads that it starts. Signals that a thread
// causes itself, such as a crash or a broken pipe, and profiling signals are still delivered.
class SignalsBlocked {
 public:
  SignalsBlocked();
  ~SignalsBlocked();
  SignalsBlocked(const SignalsBlocked&) = delete;
  SignalsBlocked& operator=(const SignalsBlocked&) = delete;

 private:
  sigset_t before_{};
};

template <class F>
std::thread thread_without_signals(F work) {
  SignalsBlocked blocked;
  return std::thread([work = std::move(work)]() mutable {
    tsan::LibraryScope hidden;
    F own = std::move(work);  // What it has captured is destroyed in this scope.
    own();
  });
}

// Unblocks signals in a thread that runs user code, because child processes inherit its mask.
void take_signals();

}  // namespace troupe
