#include "troupe/timer.h"

#include <fmt/core.h>

#include <algorithm>
#include <mutex>
#include <utility>

#include "core/base/clock.h"
#include "core/base/log.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/class_table.h"
#include "runtime/lane/lane.h"

namespace troupe {

namespace detail {
namespace {

// A lane fails what has reached its deadline; here that is the success.
void take_the_end(LaterState<void>& slept, const FutureState<void>& alarm) {
  slept.follow(nullptr);
  if (slept.done()) return;
  if (alarm.error().kind != ErrorKind::deadline_exceeded) return slept.fail(alarm.error());
  slept.value.emplace();
  slept.finish_value();
}

}  // namespace

Ref<FutureState<void>> sleep_on(Lane& lane, std::int64_t at) {
  auto alarm = Ref<FutureState<void>>::adopt(new FutureState<void>(lane));
  auto slept = Ref<LaterState<void>>::adopt(new LaterState<void>(lane, alarm.get()));
  when_done(alarm, [slept](FutureState<void>& rang) { take_the_end(*slept, rang); });
  lane.set_deadline(*alarm, at);
  return Ref<FutureState<void>>::adopt(slept.leave());
}

}  // namespace detail

Future<void> sleep_for(std::chrono::nanoseconds time) {
  Lane& lane = detail::default_lane();
  std::int64_t at = deadline_after(time);
  Inside inside;
  if (detail::holds(lane)) return Future<void>(detail::sleep_on(lane, at));
  auto slept = Ref<detail::LaterState<void>>::adopt(new detail::LaterState<void>(lane, nullptr));
  detail::run_on(lane, [&lane, at, slept] {
    if (slept->done()) return;
    auto inner = detail::sleep_on(lane, at);
    slept->follow(inner.get());
    detail::when_done(inner, [slept](detail::FutureState<void>& done) {
      slept->follow(nullptr);
      detail::settle(*slept, done);
    });
  });
  return Future<void>(Ref<detail::FutureState<void>>::adopt(slept.leave()));
}

// One timer: sleeps, works, sleeps again.
class RepeatingTimer::Beat : public std::enable_shared_from_this<Beat> {
 public:
  Beat(std::int64_t period, std::function<void()> work)
      : period_(period), next_(steady_ns()), work_(std::move(work)), shared_(current().cell == nullptr) {}

  void sleep() {
    auto lock = guard();
    std::int64_t now = steady_ns();
    next_ = std::max(next_ + period_, now);
    waits_ =
        sleep_for(std::chrono::nanoseconds(next_ - now)).then([self = shared_from_this()] { self->beat(); });
  }
  void stop() {
    auto lock = guard();
    if (std::exchange(stopped_, true) || !waits_.valid()) return;
    waits_.cancel();
    waits_ = {};
  }

 private:
  // The program's threads are many: who stops a timer there waits until its function has returned. All code
  // of an actor is in one another's turn.
  std::unique_lock<std::recursive_mutex> guard() {
    return shared_ ? std::unique_lock(mutex_) : std::unique_lock<std::recursive_mutex>();
  }

  void beat() {
    auto lock = guard();
    if (stopped_) return;
    waits_ = {};
    try {
      work_();
    } catch (...) {
      Error why = current_error();
      log(Level::warning, fmt::format("a timer callback threw {}: {}", why.type, why.message));
    }
    if (!stopped_) sleep();
  }

  std::int64_t period_, next_;
  std::function<void()> work_;
  Future<void> waits_;
  const bool shared_;
  bool stopped_ = false;
  std::recursive_mutex mutex_;
};

RepeatingTimer& RepeatingTimer::operator=(RepeatingTimer&& other) noexcept {
  if (this == &other) return *this;
  stop();
  beat_ = std::move(other.beat_);
  return *this;
}

void RepeatingTimer::stop() {
  if (auto beat = std::move(beat_)) beat->stop();
}

RepeatingTimer every(std::chrono::nanoseconds period, std::function<void()> work) {
  if (period.count() <= 0)
    throw_failure(Error(ErrorKind::invalid_argument,
                        fmt::format("the period of every() must be > 0, got {}ns", period.count())));
  RepeatingTimer timer;
  timer.beat_ = std::make_shared<RepeatingTimer::Beat>(period.count(), std::move(work));
  timer.beat_->sleep();
  return timer;
}

}  // namespace troupe
