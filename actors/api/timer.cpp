#include "troupe/timer.h"

#include <fmt/core.h>

#include <algorithm>
#include <atomic>
#include <mutex>
#include <utility>

#include "actors/api/internal/built_in.h"
#include "actors/api/internal/one_shot_timer.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/class_table.h"
#include "runtime/durable/durable_actor.h"
#include "runtime/lane/lane.h"
#include "runtime/process/process.h"
#include "runtime/waits/declared_waits.h"

namespace troupe {

namespace detail {
namespace {

// Requires the lane's lock.
void finish_at(Lane& lane, std::int64_t at, const Ref<LaterState<void>>& slept) {
  if (slept->done()) return;
  auto wake = [slept, pending = declare_timer()] {
    slept->follow(nullptr);
    if (slept->done()) return;
    slept->value.emplace();
    slept->finish_value();
  };
  auto fail = [slept](const Error& why) {
    slept->follow(nullptr);
    slept->fail(why);
  };
  if (lane.stopping())
    fail(Error(ErrorKind::cancelled, "the process is exiting"));
  else
    slept->follow(start_timer(lane, at, wake, Runs::between_methods, fail).get());
}

}  // namespace
}  // namespace detail

Future<void> sleep_for(std::chrono::nanoseconds time) {
  Lane& lane = detail::default_lane();
  std::int64_t at = deadline_after(time);
  auto slept = Ref<detail::LaterState<void>>::adopt(new detail::LaterState<void>(lane, nullptr));
  detail::run_on(lane, [&lane, at, slept] { detail::finish_at(lane, at, slept); });
  return Future<void>(Ref<detail::FutureState<void>>::adopt(slept.leave()));
}

class RepeatingTimer::Schedule {
 public:
  Schedule(std::int64_t period, std::function<void()> work)
      : period_(period), next_(steady_ns()), work_(std::move(work)) {}
  virtual ~Schedule() = default;
  virtual void arm() = 0;
  virtual void stop() = 0;

 protected:
  // Returns the time of the next tick in steady nanoseconds.
  std::int64_t advance() {
    next_ = std::max(next_ + std::min(period_, kMaxPeriod), steady_ns());
    return next_;
  }
  void run_work() {
    try {
      work_();
    } catch (...) {
      Error why = current_error();
      log(Level::warning, fmt::format("a timer callback threw {}: {}", why.type, why.message));
    }
  }

 private:
  static constexpr std::int64_t kMaxPeriod = std::int64_t{1} << 61;
  std::int64_t period_;
  std::int64_t next_;
  std::function<void()> work_;
  Declaration pending_ = declare_timer();
};

namespace {

// Runs as a continuation. Any thread may stop it, and then waits for a running callback to return.
class ProgramTimer final : public RepeatingTimer::Schedule,
                           public std::enable_shared_from_this<ProgramTimer> {
 public:
  using Schedule::Schedule;

  void arm() override {
    std::lock_guard lock(mutex_);
    std::chrono::nanoseconds delay(advance() - steady_ns());
    sleep_ = sleep_for(delay).then([self = shared_from_this()] { self->tick(); });
  }
  void stop() override {
    std::lock_guard lock(mutex_);
    if (std::exchange(is_stopped_, true) || !sleep_.valid()) return;
    sleep_.cancel();
    sleep_ = {};
  }

 private:
  void tick() {
    std::lock_guard lock(mutex_);
    if (is_stopped_) return;
    sleep_ = {};
    run_work();
    if (!is_stopped_) arm();
  }

  std::recursive_mutex mutex_;
  Future<void> sleep_;
  bool is_stopped_ = false;
};

// Puts each tick into the actor's mailbox. It is used under the lock of the actor's lane.
class ActorTimer final : public RepeatingTimer::Schedule, public std::enable_shared_from_this<ActorTimer> {
 public:
  ActorTimer(ActorCell& cell, std::int64_t period, std::function<void()> work, TimerAccess access)
      : Schedule(period, std::move(work)), lane_(cell.lane()), life_(cell.life()), access_(access) {}

  void arm() override {
    if (is_stopped_ || *life_ == nullptr || (*life_)->ended()) return;
    next_tick_ = detail::start_timer(lane_, advance(), [self = shared_from_this()] { self->queue_tick(); });
  }
  void stop() override {
    is_stopped_ = true;
    if (!Process::running() && !detail::holds(lane_)) return;
    detail::run_on(lane_, [self = shared_from_this()] {
      if (self->next_tick_) self->next_tick_->fail(Error(ErrorKind::cancelled, "the timer was stopped"));
    });
  }

 private:
  class Tick final : public detail::VoidInvocation {
   public:
    explicit Tick(std::shared_ptr<ActorTimer> timer) : timer_(std::move(timer)) { method = kPing; }
    // A tick can also be dropped without running, for example while the journal cannot be written.
    ~Tick() override {
      if (detail::holds(timer_->lane_)) timer_->arm();
    }
    void start(void*) override { timer_->run(*this); }

   private:
    std::shared_ptr<ActorTimer> timer_;
  };

  void queue_tick() {
    ActorCell* cell = *life_;
    if (is_stopped_ || cell == nullptr || cell->ended()) return;
    auto found = lane_.actors().find(cell->identity().id);
    if (found == lane_.actors().end() || found->second != cell)
      return arm();  // The constructor is still running.
    bool needs_snapshot = cell->durable() != nullptr && access_ == TimerAccess::read_write;
    if (needs_snapshot && steady_ns() < cell->durable()->next_callback_at()) return arm();
    cell->accept_timer(new Tick(shared_from_this()));
  }

  void run(Tick& tick) {
    if (is_stopped_) return tick.finished();
    DurableActor* durable = tick.cell->durable();
    if (durable != nullptr && access_ == TimerAccess::read_write) durable->begin_callback(tick);
    {
      Outside outside;
      run_work();
    }
    tick.finished();
  }

  Lane& lane_;
  std::shared_ptr<ActorCell*> life_;
  TimerAccess access_;
  Ref<detail::FutureState<void>> next_tick_;
  std::atomic<bool> is_stopped_ = false;
};

}  // namespace

RepeatingTimer& RepeatingTimer::operator=(RepeatingTimer&& other) noexcept {
  if (this == &other) return *this;
  stop();
  schedule_ = std::move(other.schedule_);
  return *this;
}

void RepeatingTimer::stop() {
  if (auto schedule = std::move(schedule_)) schedule->stop();
}

RepeatingTimer every(std::chrono::nanoseconds period, std::function<void()> work, TimerAccess access) {
  if (period.count() <= 0)
    throw_failure(Error(ErrorKind::invalid_argument,
                        fmt::format("the period of every() must be > 0, got {}ns", period.count())));
  if (current().cell != nullptr && current().cell->identity().partitioning.count > 0) {
    throw_failure(
        Error(ErrorKind::invalid_argument,
              "every() cannot be used in an actor with a key, which is unloaded when it is idle; use "
              "context().set_repeating_timer()"));
  }
  Inside inside;
  RepeatingTimer timer;
  if (ActorCell* cell = current().cell)
    timer.schedule_ = std::make_shared<ActorTimer>(*cell, period.count(), std::move(work), access);
  else
    timer.schedule_ = std::make_shared<ProgramTimer>(period.count(), std::move(work));
  timer.schedule_->arm();
  return timer;
}

RepeatingTimer every(std::chrono::nanoseconds period, std::function<void()> work) {
  return every(period, std::move(work), TimerAccess::read_write);
}

}  // namespace troupe
