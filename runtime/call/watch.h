// Who waits for several calls at once, and wants to hear of each as it ends.
//
// A state has one watcher at most. Any thread.
#pragma once

#include <cstddef>

namespace troupe {

class CallState;

class Watcher {
 public:
  // Told once, by whoever ends the call; unwatch() waits until this has returned. It watches nothing itself.
  virtual void ended(std::size_t tag) = 0;

 protected:
  ~Watcher() = default;
};

// False, and the watcher is not told: it has ended already.
bool watch(CallState& state, Watcher& watcher, std::size_t tag);
void unwatch(const CallState& state, const Watcher& watcher);

void notify_watcher(const CallState& state);  // for CallState

}  // namespace troupe
