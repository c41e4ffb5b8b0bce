// Notifies a waiter for several calls as each of them completes.
//
// A state has at most one watcher. Thread-safe.
#pragma once

#include <cstddef>

namespace troupe {

class CallState;

class Watcher {
 public:
  // The thread that completes the call invokes this once. unwatch() waits for it. It must not call watch().
  virtual void ended(std::size_t tag) = 0;

 protected:
  ~Watcher() = default;
};

// Returns false, without notifying the watcher, if the call has already completed.
bool watch(CallState& state, Watcher& watcher, std::size_t tag);
void unwatch(const CallState& state, const Watcher& watcher);

void notify_watcher(const CallState& state);  // for CallState

}  // namespace troupe
