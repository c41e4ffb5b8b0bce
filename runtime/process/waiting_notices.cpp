#include "runtime/process/waiting_notices.h"

#include <fmt/core.h>

#include <algorithm>

#include "core/base/log.h"
#include "core/protocol/cluster.capnp.h"

namespace troupe {

void WaitingNotices::waits(ActorId actor) {
  auto is_it = [actor](const auto& one) { return one.second == actor; };
  while (!logged_.empty() && loop_.timer().now() - logged_.front().first >= kRepeatInterval)
    logged_.pop_front();
  if (waiting_.size() >= kMaxWatched || std::any_of(waiting_.begin(), waiting_.end(), is_it) ||
      std::any_of(logged_.begin(), logged_.end(), is_it))
    return;
  waiting_.emplace_back(loop_.timer().now(), actor);
  if (!is_polling_) schedule_poll();
}

void WaitingNotices::schedule_poll() {
  is_polling_ = true;
  loop_.spawn("checking for pending actors",
              loop_.timer().afterDelay(kPollInterval).then([this, alive = std::weak_ptr(alive_)] {
                if (alive.expired()) return;
                is_polling_ = false;
                poll();
                if (!waiting_.empty()) schedule_poll();
              }));
}

void WaitingNotices::poll() {
  int lines = 0, others = 0;
  while (!waiting_.empty() && loop_.timer().now() - waiting_.front().first >= kAfter) {
    ActorId actor = waiting_.front().second;
    waiting_.pop_front();
    if (!hooks_.still_waits(actor)) continue;
    logged_.emplace_back(loop_.timer().now(), actor);
    if (lines++ < kMaxLines)
      log_reason(actor);
    else
      ++others;
  }
  if (others > 0) log(Level::info, fmt::format("{} other actors are also waiting for resources", others));
}

void WaitingNotices::log_reason(ActorId actor) {
  session_.request(
      [this, alive = std::weak_ptr(alive_), actor](wire::Session::Client& session) {
        auto call = session.whyRequest();
        call.setActor(actor.value);
        return call.send().then([this, alive, actor](capnp::Response<wire::Session::WhyResults> answer) {
          std::string why = answer.getReason().cStr();  // "(Class) waits for …"
          if (alive.expired() || why.empty() || hooks_.is_extra(answer.getClassName())) return;
          log(Level::info, "actor " + to_string(actor) + " " + why);
        });
      },
      [](const Error&) {});  // A connection failure is reported elsewhere.
}

}  // namespace troupe
