#include "runtime/durable/durable_actor.h"

#include <fmt/core.h>

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/throws_error.h"
#include "core/os/cpu.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/invocation.h"
#include "runtime/call/peer.h"
#include "runtime/lane/lane.h"

namespace troupe {
namespace {

std::uint64_t caller_of(const Durability& plan, const ActorIdentity& who) {
  std::uint64_t parts[] = {plan.key, who.id.value, who.incarnation};
  return kDurableCaller | checksum(std::as_bytes(std::span(parts)));
}

}  // namespace

DurableActor::DurableActor(ActorCell& cell, Lane& lane, Durability plan, std::shared_ptr<Journal> journal,
                           Lost lost, std::uint64_t build)
    : cell_(&cell),
      lane_(lane),
      core_(std::move(plan)),
      journal_(std::move(journal)),
      lost_(std::move(lost)),
      build_(build),
      name_("actor " + to_string(cell.identity().id) + " (" + cell.table().name + ")"),
      outbox_(lane, cell.identity().id, cell.identity().incarnation, caller_of(core_.plan(), cell.identity()),
              name_,
              {[this](const CallRecord& record) { return this->journal(record); }, [this] { pump(); }}),
      saved_at_(steady_ns()) {}

const ClassInterface& DurableActor::interface() const { return cell_->table().face->interface->get(); }

Ref<EncodedCall> DurableActor::after(std::chrono::nanoseconds time, std::function<void()> work) {
  auto timer =
      EncodedCall::make(lane_, [weak = weak_from_this(), work = std::move(work)](const EncodedCall& call) {
        auto self = weak.lock();
        if (self && !self->ended_ && call.error().kind == ErrorKind::deadline_exceeded) work();
      });
  lane_.set_deadline(*timer, deadline_after(time));
  return timer;
}

void DurableActor::cancel(Ref<EncodedCall>& timer) {
  if (timer) std::exchange(timer, nullptr)->fail(Error(ErrorKind::cancelled, "the timer was canceled"));
}

// ---- calls ----

// What is built in changes nothing and may be asked twice, and so may methods that only read.
bool DurableActor::writes(const Invocation& call) const {
  return call.method < cell_->table().method_count && cell_->table().methods[call.method].writes;
}

bool DurableActor::may_start(Invocation& call) {
  bool is_method = call.method < kFirstBuiltIn;
  if (has_unsaved_ticks_ && is_method && !core_.is_stalled()) [[unlikely]]
    persist_ticks();
  bool awaits_ticks = !core_.is_stalled() && (awaits_snapshot_ || (has_unsaved_ticks_ && is_method));
  if (&call == unfinished_)
    is_gated_ = is_trial_ || !is_announced(call);
  else if (is_trial_ || is_handing_over_ || pauses_ > 0 || awaits_ticks)
    is_gated_ = true;
  else
    is_gated_ = !core_.is_stalled() && !(has_room_for(call) && is_announced(call));
  return !is_gated_;
}

// A call that finds no room even after a snapshot is refused in begin().
bool DurableActor::has_room_for(const Invocation& call) {
  if (!call.once) return true;
  std::size_t size = call.once->args.size();
  if (core_.is_congested(size)) return false;
  if (!core_.is_full(size) || !writes(call)) return true;
  if (!core_.is_snapshotting() && core_.may_shrink(steady_ms())) (void)save_snapshot();
  return !core_.is_snapshotting();
}

bool DurableActor::is_suspect(const Invocation& call) {
  if (!call.once || call.once->number.resends < kResendsBeforeSuspicion || call.method >= kFirstBuiltIn)
    return false;
  const CallNumber& number = call.once->number;
  return &call == unfinished_ ||
         core_.admit(number.caller, number.sequence, number.floor).verdict == DurableCore::Admission::run;
}

// The next incarnation blames a crash on the call that the journal has announced. So a suspect runs only when
// its announcement is durable, and any other call only when the end of that announcement is.
bool DurableActor::is_announced(Invocation& call) {
  std::optional<CallId> wanted;
  if (is_suspect(call)) wanted = {call.once->number.caller, call.once->number.sequence};
  if (wanted != announced_) {
    announced_ = wanted;
    auto [caller, sequence] = wanted.value_or(CallId());
    announced_at_ =
        journal({caller, sequence, cell_->identity().incarnation, wanted ? kAttempt : kResult, false, {}});
  }
  return core_.durable() >= announced_at_;
}

void DurableActor::before_run() {
  constexpr std::uint64_t kTicks = 200'000;  // some 80 µs
  if (core_.last() > core_.durable() && cpu_ticks() - opened_ > kTicks) pump();
}

bool DurableActor::begin(Invocation* call) {
  if (ended_) {
    cell_->done(call);
    return false;
  }
  if (call == unfinished_) {
    running_ = call;
    return true;
  }
  OnceCall* once = call->once.get();
  // A stalled journal refuses those that read as well: they would tell of what may be lost.
  if (core_.is_stalled()) return refuse(*call, *core_.refusal(0));
  if (call == tick_ && timers_.find(once->number.sequence) == nullptr)
    return refuse(*call, Error(ErrorKind::cancelled, "the timer was canceled"));
  if (once != nullptr && overtakes_refused(once->number))
    return refuse(*call, Error(ErrorKind::overloaded, name_ + " has refused an earlier call of this caller"));
  bool is_write = writes(*call);
  // One that reads has a remembered answer only if it was set aside.
  if (!is_write && (once == nullptr || once->number.resends < kResendsBeforeSuspicion)) return true;
  if (once == nullptr) {
    call->failed(Error(ErrorKind::mismatch, "a call to a durable actor has no sequence number"));
    return false;
  }
  const CallNumber& number = once->number;
  auto admission = core_.admit(number.caller, number.sequence, number.floor);
  if (admission.verdict == DurableCore::Admission::stale) {
    call->failed(Error(ErrorKind::cancelled, "the caller abandoned this call"));
    return false;
  }
  if (admission.verdict == DurableCore::Admission::repeat) {
    once->answer = std::move(admission.answer);
    cell_->done(call);
    return false;
  }
  if (!is_write) return true;
  // Not before: one that comes again has run, and a caller that has its answers makes room for more.
  auto why = core_.refusal(once->args.size(), call->method);
  // Two actors whose outboxes are full of calls to each other must still serve those.
  if (!why && (number.caller & kDurableCaller) == 0) why = outbox_.refusal();
  if (why) return refuse(*call, std::move(*why));
  running_ = call;
  return true;
}

void* DurableActor::begin_method(Invocation& call) {
  void* object = keys_ == nullptr || call.method >= kFirstBuiltIn ? cell_->object() : object_of_key(call);
  if (object != nullptr && call.once && call.once->number.caller == kTimerCaller) [[unlikely]]
    timers_.fired(call.once->number.sequence, now());
  return object;
}

void DurableActor::set_aside(const CallId& call, Error why) {
  log(Level::error, why.message);
  auto answer = std::make_shared<Remembered>();
  answer->error = std::make_unique<const Error>(std::move(why));
  ImageWriter record;
  record.answer(*answer);
  Bytes bytes = record.take();
  journal({call.first, call.second, 0, kSetAside, false, bytes});
  remember_set_aside(call, std::move(answer));
}

void DurableActor::remember_set_aside(const CallId& call, RememberedPtr answer) {
  if (call.first != kTimerCaller) return core_.remember(call.first, call.second, std::move(answer));
  if (answer->error) set_tick_aside(call.second, *answer->error);
}

// An outbox sends a refused call again, so its later calls must not run in the meantime.
bool DurableActor::refuse(Invocation& call, Error why) {
  if (call.once && (call.once->number.caller & kDurableCaller) != 0 && Outbox::is_temporary(why))
    refused_.try_emplace(call.once->number.caller, call.once->number.sequence);
  call.failed(std::move(why));
  return false;
}

bool DurableActor::overtakes_refused(const CallNumber& number) {
  auto refused = refused_.empty() ? refused_.end() : refused_.find(number.caller);
  if (refused == refused_.end() || number.sequence < refused->second) return false;
  if (number.sequence > refused->second && number.floor <= refused->second) return true;
  refused_.erase(refused);
  return false;
}

// The names come before the first record of an incarnation, which may be of another build than the one
// before, and of a journal that a snapshot has begun.
std::uint64_t DurableActor::journal(const CallRecord& record) {
  if (core_.open_is_empty()) opened_ = cpu_ticks();
  if (std::exchange(names_due_, false)) {
    std::string names = encode_interfaces({interface()});
    core_.journal({0, format_, build_, kNames, true, std::as_bytes(std::span(names))});
  }
  return core_.journal(record);
}

void DurableActor::journal_running_call() {
  OnceCall& once = *running_->once;
  if (values_.has_unwritten() && format_ != kJournalFormatWithValues) {
    format_ = kJournalFormatWithValues;
    names_due_ = true;
  }
  if (once.position == 0) {
    const CallNumber& number = once.number;
    once.position = journal(
        {number.caller, number.sequence, number.floor, running_->method, is_tell(*running_), once.args});
    once.args = Bytes();
  }
  if (values_.has_unwritten()) {
    for (CallValue one : values_.take_unwritten())
      journal({static_cast<std::uint64_t>(one.kind), one.value, 0, kValue, false, {}});
  }
  outbox_.commit();
}

// A call is normally journaled when it has finished, so that one which crashes leaves no trace. But the calls
// that it waits for cannot be sent before it is in the journal.
void DurableActor::before_wait() {
  if (ended_ || replaying_) return;
  if (running_ != nullptr && running_->once && outbox_.awaits_staged()) journal_running_call();
  pump();
}

// The checksum of an exception covers only its type, because messages often contain addresses and times.
DurableActor::Outcome DurableActor::outcome_of(Invocation& call) {
  static thread_local Writer scratch;
  scratch.clear();
  std::optional<Error> failure;
  try {
    if (!call.error_) call.encode_result(scratch);
    if (scratch.has_attachments())
      throw DecodeError(
          "results of durable actors cannot contain object references, slices or GPU tensors; use their "
          "values");
  } catch (...) {
    failure.emplace(ErrorKind::internal, std::string("the result could not be encoded: ") + exception_text());
  }
  const Error* error = call.error_ ? call.error_.get() : failure ? &*failure : nullptr;
  Outcome out{empty_answer_};
  if (error != nullptr)
    out.checksum = checksum(std::as_bytes(std::span(error->type)), 1);
  else
    out.checksum =
        scratch.met_unordered() ? checksum_in_any_order(scratch.bytes()) : checksum(scratch.bytes());
  if (is_tell(call)) {
    if (call.error_ && !replaying_)
      log(Level::warning, fmt::format("a one-way call to {} failed: {}", name_, call.error_->describe()));
    call.error_.reset();
  } else if (error != nullptr || scratch.size() > 0) {
    auto answer = std::make_shared<Remembered>();
    if (error != nullptr)
      answer->error = std::make_unique<const Error>(*error);
    else
      answer->value.assign(scratch.bytes().begin(), scratch.bytes().end());
    answer->method = call.method;
    out.answer = std::move(answer);
  }
  scratch.trim();
  return out;
}

void DurableActor::finished(Invocation* call) {
  bool has_run = call == running_;
  if (ended_) {
    if (has_run) running_ = nullptr;
    return call->not_here();
  }
  if (call == keyed_call_) end_keyed_call();
  if (call == tick_) end_durable_tick(has_run);
  OnceCall* once = call->once.get();
  RememberedPtr answer = once != nullptr ? once->answer : nullptr;
  // A copy of the announced call may be refused while that runs.
  bool has_turn = has_run || (running_ == nullptr && unfinished_ == nullptr);
  bool was_announced =
      has_turn && once != nullptr && announced_ == CallId(once->number.caller, once->number.sequence);
  if (once != nullptr && has_run) {
    Outcome outcome = outcome_of(*call);
    const CallNumber& number = once->number;
    answer = std::move(outcome.answer);
    if (number.caller != kTimerCaller) core_.remember(number.caller, number.sequence, answer);
    replayed_checksum_ = outcome.checksum;
    if (!replaying_) {
      journal_running_call();
      journal({number.caller, number.sequence, outcome.checksum, kResult, false, {}});
    }
  } else if (once != nullptr) {
    if (was_announced) journal({.method = kResult, .args = {}});
    bool has_outcome = !call->error_ || call->error_->kind == ErrorKind::actor_error;
    if (!answer && has_outcome && once->takes_bytes()) answer = outcome_of(*call).answer;
  }
  if (has_run) {
    running_ = nullptr;
    outbox_.end_method();
    values_.end_call();
  }
  if (call == unfinished_) unfinished_ = nullptr;
  if (was_announced) {
    announced_.reset();
    announced_at_ = core_.last();
  }
  if (replaying_) {
    delete call;
    return;
  }
  Held held{core_.last(), call, std::move(answer)};
  bool at_once = held_.empty() && held.position <= core_.durable();
  // Later calls may change what it shares with the actor.
  if (!at_once && !held.answer && !call->error_) call->part();
  if (at_once)
    send(std::move(held));
  else
    held_.push_back(std::move(held));
  if (has_unsaved_ticks_) [[unlikely]] {
    if (outbox_.has_staged() && is_idle()) persist_ticks();
    request_snapshot_if_old();
  }
  if (!idle_work_.empty()) run_idle_work();
  snapshot_if_due();
  if (!timers_.empty() || armed_timer_) arm_timers();
}

void DurableActor::send(Held held) {
  Invocation* call = held.call;
  if (is_late(*call)) held.answer = nullptr;  // it stays remembered
  if (call->peer != nullptr && held.answer) {
    if (held.answer->error)
      call->peer->reply(*call, FrameKind::failure, *held.answer->error);
    else
      call->peer->reply(*call, held.answer->value);
    delete call;
  } else if (call->state && held.answer && (call->once->answer || call->once->takes_bytes())) {
    // Of this process, and it ran before or has no typed result.
    Lane& there = call->state->lane();
    auto deliver = [state = std::move(call->state), answer = held.answer] {
      if (answer->error) {
        state->fail(*answer->error);
      } else {
        Reader reader(answer->value);
        state->finish_from(reader);
      }
    };
    delete call;
    if (&there == &lane_)
      deliver();
    else
      there.post_function(std::move(deliver));
  } else {
    call->reply();
  }
}

void DurableActor::release() {
  while (!held_.empty() && held_.front().position <= core_.durable()) {
    Held held = std::move(held_.front());
    held_.pop_front();
    send(std::move(held));
  }
  while (!durable_waiters_.empty() && durable_waiters_.front().first <= core_.durable()) {
    Done done = std::move(durable_waiters_.front().second);
    durable_waiters_.pop_front();
    done({});
  }
}

void DurableActor::fail_held(const Error& why) {
  auto held = std::move(held_);
  held_.clear();
  for (Held& one : held) {
    one.call->error_ = std::make_unique<Error>(why);
    one.call->reply();
  }
  for (auto& [position, done] : std::exchange(durable_waiters_, {})) done(why);
}

// ---- the journal ----

void DurableActor::pump() {
  if (ended_) return;
  auto next = core_.next();
  if (!next) return;
  auto self = shared_from_this();
  if (auto* append = std::get_if<DurableCore::Append>(&*next))
    journal_->append(std::move(append->block), append->last, std::move(self));
  else if (auto* snapshot = std::get_if<DurableCore::Snapshot>(&*next))
    journal_->snapshot(std::move(snapshot->image), snapshot->at, std::move(self));
}

void DurableActor::when_durable(Done done) {
  if (core_.is_stalled()) return done(*core_.refusal(0));
  durable_waiters_.emplace_back(core_.last(), std::move(done));
  pump();
  release();
}

void DurableActor::wake_if_gated() {
  if (std::exchange(is_gated_, false) && !ended_) cell_->wake();
}

template <class F>
void DurableActor::on_lane(F f) {
  lane_.post_function([self = shared_from_this(), f = std::move(f)]() mutable { f(*self); });
}

void DurableActor::on_appended(std::uint64_t last) {
  on_lane([last](DurableActor& self) {
    if (self.ended_) return;
    self.core_.appended(last);
    // First the next write, then the answers: the disk is not kept waiting.
    self.pump();
    self.outbox_.on_durable(last);
    self.release();
    self.request_snapshot_if_old();
    self.wake_if_gated();
  });
}

void DurableActor::on_stalled(Error why) {
  on_lane([why = std::move(why)](DurableActor& self) {
    if (self.ended_) return;
    Error told = why;
    told.message =
        fmt::format("the journal of {} cannot be written, so this call may or may not take effect: {}",
                    self.name_, why.message);
    Error later = why;
    later.message = "the journal of " + self.name_ + " cannot be written: " + why.message;
    self.core_.stalled(std::move(later));
    self.fail_held(told);
    self.wake_if_gated();
  });
}

void DurableActor::on_snapshot(Result<void> outcome) {
  if (!outcome) log(Level::warning, fmt::format("{}: snapshot failed: {}", name_, outcome.error().message));
  on_lane([outcome = std::move(outcome)](DurableActor& self) {
    if (!self.ended_) self.snapshot_ended(outcome);
  });
}

void DurableActor::on_lost(Error why) {
  on_lane([why = std::move(why)](DurableActor& self) {
    if (self.ended_ || !self.lost_) return;
    if (self.is_stopping_) return self.end();  // It is no failure, because the incarnation is over anyway.
    auto lost = std::move(self.lost_);
    self.lost_ = nullptr;
    self.end();
    lost(why);
  });
}

// ---- the ends ----

void DurableActor::end() {
  ended_ = true;
  auto held = std::move(held_);
  held_.clear();
  for (Held& one : held) one.call->not_here();
  outbox_.close();
  unfinished_ = tick_ = nullptr;
  cancel(alarm_);
  cancel(unload_timer_);
  alarm_declaration_ = nullptr;
  Error why(ErrorKind::actor_died, name_ + " has exited");
  if (hold_timer_) std::exchange(hold_timer_, nullptr)->fail(why);
  for (auto& [position, done] : std::exchange(durable_waiters_, {})) done(why);
  for (Done& work : std::exchange(idle_work_, {})) work(why);
  if (on_snapshot_) std::exchange(on_snapshot_, nullptr)(why);
  if (journal_) journal_->close();
  journal_ = nullptr;
}

void DurableActor::detach() {
  if (!ended_) end();
  cell_ = nullptr;
}

}  // namespace troupe
