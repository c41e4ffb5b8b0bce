// DurableActor's timers. The tick of a durable timer is a journaled call. The callback of every() may do
// anything, so it cannot be replayed, and a snapshot must follow it before its changes can be observed.
#include <fmt/core.h>

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/throws_error.h"
#include "core/telemetry/spans.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/invocation.h"
#include "runtime/call/keyed_arguments.h"
#include "runtime/durable/durable_actor.h"
#include "runtime/lane/lane.h"

namespace troupe {

// ---- durable timers ----

bool DurableActor::may_change_timers() const {
  return construction_ || (journals_calls_of(current().call) && current().result == nullptr);
}

Result<void> DurableActor::set_timer(std::string name, std::int64_t delay, std::int64_t period,
                                     std::uint64_t method_key, Writer args) {
  const std::vector<MethodSignature>& methods = interface().methods;
  if (method_keys_.empty())
    for (const MethodSignature& method : methods) method_keys_.push_back(method.key());
  auto method = std::ranges::find(method_keys_, method_key);
  auto refuse = [&](const char* why) {
    return Error(ErrorKind::invalid_argument, fmt::format("cannot set the timer \"{}\": {}", name, why));
  };
  if (!may_change_timers()) return refuse("only the constructor and non-const methods can do that");
  if (method == method_keys_.end())
    return refuse("its method is not in the description of this actor's class");
  if (args.has_attachments()) return refuse("its arguments contain an object reference or a GPU tensor");
  if (keys_ != nullptr) append_key(args, key());
  DurableTimer timer{key(),
                     std::move(name),
                     now() + delay,
                     period,
                     static_cast<std::uint16_t>(method - method_keys_.begin()),
                     {args.bytes().begin(), args.bytes().end()}};
  if (construction_ && !journals_calls_of(current().call))
    construction_->timers.push_back(std::move(timer));
  else
    timers_.set(std::move(timer));
  return {};
}

Result<bool> DurableActor::cancel_timer(const std::string& name) {
  if (!may_change_timers()) {
    return Error(
        ErrorKind::invalid_argument,
        fmt::format("cannot cancel the timer \"{}\": only the constructor and non-const methods can do that",
                    name));
  }
  if (!construction_ || journals_calls_of(current().call)) return timers_.cancel(key(), name);
  return std::erase_if(construction_->timers, [&](const DurableTimer& timer) { return timer.name == name; }) >
         0;
}

// The constructor runs in every incarnation, but each of its timers is set only once in the actor's life.
void DurableActor::end_construction() {
  if (keys_ != nullptr)
    construction_->timers.clear();  // They are those of the keys that a trial has checked.
  for (DurableTimer& timer : construction_->timers) {
    if (!initial_timers_.insert(timer.name).second) continue;
    timers_.set_initial(std::move(timer));
    request_snapshot();
  }
  construction_.reset();
}

void DurableActor::arm_timers() {
  constexpr std::int64_t kMaxSleep = 60'000'000'000;  // The system clock may be set meanwhile.
  std::optional<std::uint64_t> id = timers_.earliest();
  if (ended_ || is_trial_ || replaying_ || tick_ != nullptr || id == armed_timer_) return;
  armed_timer_ = id;
  cancel(alarm_);
  alarm_declaration_ = id && declare_timer != nullptr ? declare_timer() : nullptr;
  if (!id) return;
  std::int64_t delay = std::max(timers_.find(*id)->due - telemetry::unix_ns(), next_tick_at_ - steady_ns());
  if (delay <= 0) return queue_tick(*id);
  alarm_ = after(std::chrono::nanoseconds(std::min(delay, kMaxSleep)), [this] {
    armed_timer_.reset();
    arm_timers();
  });
}

void DurableActor::queue_tick(std::uint64_t id) {
  const DurableTimer& timer = *timers_.find(id);
  try {
    Reader reader(timer.args);
    tick_ = cell_->table().methods[timer.method].decode(reader);
  } catch (...) {
    return on_lost(Error(ErrorKind::internal,
                         fmt::format("the arguments of the timer \"{}\" of {} could not be decoded: {}",
                                     timer.name, name_, exception_text())));
  }
  // A tick has no caller that would count how often it has ended an incarnation.
  std::uint8_t resends = timer.due <= crashed_before_ ? kResendsBeforeSuspicion : 0;
  tick_->once = std::make_unique<OnceCall>(CallNumber{kTimerCaller, id, 0, resends}, timer.args);
  tick_->method = timer.method;
  tick_->one_way = true;
  tick_->target = cell_->identity().id;
  tick_->incarnation = cell_->identity().incarnation;
  cell_->accept_timer(tick_);
}

// A tick that was refused, for example because the journal is full, is repeated after a pause.
void DurableActor::end_durable_tick(bool has_run) {
  constexpr std::int64_t kRetryNs = 200'000'000;
  if (!has_run && timers_.find(tick_->once->number.sequence) != nullptr)
    next_tick_at_ = steady_ns() + kRetryNs;
  if (!has_run) tick_->one_way = false;  // No message was lost.
  tick_ = nullptr;
  armed_timer_.reset();
}

void DurableActor::set_tick_aside(std::uint64_t id, const Error& why) {
  const DurableTimer* timer = timers_.find(id);
  if (timer != nullptr && timer->period == 0)
    outbox_.park(interface().methods[timer->method], timer->args,
                 fmt::format("timer \"{}\": {}", timer->name, why.message));
  timers_.fired(id, telemetry::unix_ns());
}

// ---- the callbacks of every() ----

void DurableActor::begin_callback(Invocation& tick) {
  running_ = &tick;
  has_unsaved_ticks_ = true;
}

void DurableActor::persist_ticks() {
  constexpr std::int64_t kPauseFactor = 10;
  constexpr std::int64_t kSlowSaveNs = 100'000'000;
  if (core_.is_snapshotting()) return;
  auto state = save();
  next_callback_at_ = steady_ns() + kPauseFactor * save_ns_;
  if (save_ns_ > kSlowSaveNs && !std::exchange(has_warned_of_slow_ticks_, true)) {
    log(Level::warning,
        fmt::format("{} skips ticks of every(), because each needs a snapshot, and save() takes {} ms; "
                    "context().set_repeating_timer() needs none",
                    name_, save_ns_ / 1'000'000));
  }
  if (!state) {
    has_unsaved_ticks_ = false;
    if (outbox_.has_staged())
      return on_lost(Error(ErrorKind::actor_error, "a timer has sent messages, and then save() threw"));
    return log(Level::error, fmt::format("changes that a timer makes to {} are not durable, because {}",
                                         cell_->table().name, state.error().message));
  }
  bool is_saved = !outbox_.has_staged() && timers_.empty() && core_.last() == saved_position_ &&
                  checksum(state->bytes.bytes(), timers_.last_id()) == saved_checksum_;
  if (is_saved) {
    has_unsaved_ticks_ = false;
    return;
  }
  write_snapshot(*state);
  saved_checksum_ = timers_.empty() ? checksum(state->bytes.bytes(), timers_.last_id()) : 0;
}

}  // namespace troupe
