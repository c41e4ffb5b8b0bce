#include "gcs/head/head_shutdown.h"

#include "core/base/log.h"
#include "core/control/kj_error.h"
#include "gcs/head/head_state.h"

namespace troupe::gcs {
namespace {

// Applies if the shutdown cannot be stored. The failed write has already taken 10 s by then.
constexpr auto kStoreTimeout = 5 * kj::SECONDS;

}  // namespace

HeadShutdown::HeadShutdown(HeadState& head) : head_(head) {
  auto pair = kj::newPromiseAndFulfiller<void>();
  end_ = kj::mv(pair.fulfiller);
  reached_ = pair.promise.fork();
}

void HeadShutdown::with_cluster(bool forget) {
  auto proceed = [this, forget] { shut_down(head_.timer().now() + kStoreTimeout, forget); };
  if (head_.fleet() == nullptr || forget) return proceed();
  head_.background(head_.fleet()->rescue_all().then(kj::mv(proceed)));
}

void HeadShutdown::alone() {
  alone_ = true;
  end_->fulfill();
}

void HeadShutdown::if_fenced(const Result<void>& result) {
  if (result || !head_.store().fenced()) return;
  log(Level::error, "head: " + result.error().describe());
  end_->reject(kj_exception(result.error()));
}

void HeadShutdown::shut_down(kj::TimePoint until, bool forget) {
  auto recorded = [this](kj::Own<Answer>&&) { return farewell(); };
  auto refused = [this, until, forget](kj::Exception&& failure) -> kj::Promise<void> {
    if (head_.store().fenced()) return kj::mv(failure);
    kj::Timer& timer = head_.timer();
    if (timer.now() < until)
      return timer.afterDelay(1 * kj::SECONDS).then([this, until, forget] { shut_down(until, forget); });
    // The store is still unavailable. The next head will find records of nodes that never reconnect.
    log(Level::warning, "shutting down the cluster while its store is unavailable");
    head_.peers().shut_down_all("the cluster was shut down");
    return farewell();
  };
  head_.background(head_.ask([forget](RequestId request) { return Shutdown{request, forget}; })
                       .then(kj::mv(recorded), kj::mv(refused)));
}

kj::Promise<void> HeadShutdown::farewell() {
  return head_.peers()
      .shutdowns_delivered()
      .exclusiveJoin(head_.timer().afterDelay(2 * kj::SECONDS))
      .then([this]() -> kj::Promise<void> {
        if (Fleet* fleet = head_.fleet()) return fleet->end();
        return kj::READY_NOW;
      })
      .then([this] { end_->fulfill(); });
}

}  // namespace troupe::gcs
