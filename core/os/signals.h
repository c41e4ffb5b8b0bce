// Signals that are sent to the process are the program's: the threads of the runtime take none, so that the
// program can wait for them with sigwait or a signalfd. Any thread.
#pragma once

#include <csignal>
#include <thread>
#include <utility>

namespace troupe {

// For its lifetime, on this thread and those that it starts. What a thread causes itself, a crash or a broken
// pipe, still reaches it, and so does a profiler.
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
  return std::thread(std::move(work));
}

// For a thread that runs the program's code, whose child processes inherit what it blocks.
void take_signals();

}  // namespace troupe
