// Logs why the actors that a program has called are still pending. It logs one line per actor after a few
// seconds, and only a few lines at a time.
//
// Owner: ControlPlane. Thread: the control thread.
#pragma once

#include <kj/async.h>
#include <kj/time.h>

#include <deque>
#include <functional>
#include <string>
#include <utility>

#include "core/base/ids.h"
#include "core/control/executor.h"
#include "runtime/process/head_session.h"

namespace troupe {

class WaitingNotices {
 public:
  static constexpr kj::Duration kAfter = 5 * kj::SECONDS, kPollInterval = 1 * kj::SECONDS;
  static constexpr std::size_t kMaxWatched = 1000;
  static constexpr int kMaxLines = 5;  // For each poll.
  static constexpr kj::Duration kRepeatInterval =
      60 * kj::SECONDS;  // An actor is not logged again for this time.

  struct Hooks {
    std::function<bool(ActorId)> still_waits;  // Whether a caller still waits for the actor's placement.
    // Whether the class runs remote functions and already has actors. More such actors are optional, so no
    // caller waits for them.
    std::function<bool(const std::string& class_name)> is_extra;
  };
  WaitingNotices(Executor& loop, HeadSession& session, Hooks hooks)
      : loop_(loop), session_(session), hooks_(std::move(hooks)) {}

  void waits(ActorId actor);  // Starts watching the actor.

 private:
  void schedule_poll();
  void poll();
  void log_reason(ActorId actor);

  Executor& loop_;
  HeadSession& session_;
  Hooks hooks_;
  std::deque<std::pair<kj::TimePoint, ActorId>> waiting_;
  std::deque<std::pair<kj::TimePoint, ActorId>> logged_;
  bool is_polling_ = false;
  std::shared_ptr<int> alive_ = std::make_shared<int>();  // Expires with this object.
};

}  // namespace troupe
