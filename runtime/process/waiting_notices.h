// Tells the program why actors that it has called have no place yet: after some seconds, in a line each, a
// few at a time.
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
  static constexpr kj::Duration kAfter = 5 * kj::SECONDS, kLook = 1 * kj::SECONDS;
  static constexpr std::size_t kMaxWatched = 1000;
  static constexpr int kMaxLines = 5;                       // at a time
  static constexpr kj::Duration kAgain = 60 * kj::SECONDS;  // before an actor is told of once more

  struct Hooks {
    std::function<bool(ActorId)> still_waits;  // somebody, for that actor's place
    // Whether that class is the one that runs functions, and has actors already: then more of them are
    // welcome, and nobody waits for them.
    std::function<bool(const std::string& class_name)> is_extra;
  };
  WaitingNotices(Executor& loop, HeadSession& session, Hooks hooks)
      : loop_(loop), session_(session), hooks_(std::move(hooks)) {}

  void waits(ActorId actor);  // from now on

 private:
  void look_later();
  void look();
  void tell(ActorId actor);

  Executor& loop_;
  HeadSession& session_;
  Hooks hooks_;
  std::deque<std::pair<kj::TimePoint, ActorId>> waiting_;
  std::deque<std::pair<kj::TimePoint, ActorId>> told_;
  bool looks_ = false;
  std::shared_ptr<int> alive_ = std::make_shared<int>();  // expires with this
};

}  // namespace troupe
