#include "runtime/lane/deadlock_detector.h"

#include <algorithm>

namespace troupe {

std::int64_t DeadlockDetector::next() const {
  return std::min_element(waits_.begin(), waits_.end(),
                          [](const Wait& a, const Wait& b) { return a.at < b.at; })
      ->at;
}

void DeadlockDetector::add(ActorId actor, std::uint64_t call, std::int64_t now) {
  Wait wait{actor, call, now, kFirstPause};
  auto same = [&](const Wait& other) { return other.actor == actor && other.call == call; };
  auto at = std::find_if(waits_.begin(), waits_.end(), same);
  if (at == waits_.end())
    waits_.push_back(wait);
  else
    *at = wait;
}

DeadlockDetector::Wait DeadlockDetector::later(Wait wait, std::int64_t now) {
  wait.at = now + wait.pause;
  wait.pause = std::min(2 * wait.pause, kLongestPause);
  return wait;
}

}  // namespace troupe
