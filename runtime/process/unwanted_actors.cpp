#include "runtime/process/unwanted_actors.h"

#include "core/control/kj_error.h"

namespace troupe {

void UnwantedActors::add(ActorId actor) {
  actors_.push_back(actor);
  if (actors_.size() > kMost) actors_.pop_front();
  end();
}

void UnwantedActors::end() {
  KJ_IF_MAYBE (session, session_.current()) {
    while (!resting_ && under_way_ < kAtOnce && !actors_.empty()) {
      ActorId next = actors_.front();
      actors_.pop_front();
      end(next, *session);
    }
  }
}

void UnwantedActors::end(ActorId actor, wire::Session::Client& session) {
  auto request = session.killRequest();
  request.setActor(actor.value);
  request.setNoRestart(true);
  ++under_way_;
  std::weak_ptr<int> alive = alive_;
  auto ended = [this, alive] {
    if (alive.expired()) return;
    --under_way_;
    end();
  };
  auto failed = [this, alive, actor, ended](kj::Exception&& failure) {
    if (alive.expired()) return;
    ErrorKind kind = error_of(failure).kind;
    bool lost = connection_lost(failure);  // the next session brings it on
    if (!lost && kind != ErrorKind::unavailable && kind != ErrorKind::overloaded)
      return ended();  // it has none
    --under_way_;
    actors_.push_back(actor);
    if (lost || std::exchange(resting_, true)) return;
    loop_.spawn("retrying the termination of abandoned actors",
                loop_.timer().afterDelay(kRest).then([this, alive] {
                  if (alive.expired()) return;
                  resting_ = false;
                  end();
                }));
  };
  loop_.spawn("terminating an abandoned actor",
              request.send().ignoreResult().then(kj::cp(ended), kj::mv(failed)));
}

}  // namespace troupe
