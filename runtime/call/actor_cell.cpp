#include "runtime/call/actor_cell.h"

#include <fmt/core.h>

#include <algorithm>

#include "core/base/clock.h"
#include "runtime/call/call_state.h"
#include "runtime/call/concurrency_groups.h"
#include "runtime/call/constructor_arguments.h"
#include "runtime/call/dynamic_classes.h"
#include "runtime/call/invocation.h"
#include "runtime/call/meter.h"
#include "runtime/call/route.h"
#include "runtime/call/stall_warning.h"
#include "runtime/durable/durable_actor.h"
#include "runtime/lane/lane.h"
#include "runtime/lane/user_code_scope.h"

namespace troupe {

Current& current() {
  thread_local Current now;
  return now;
}

void enter_actor(ActorCell& cell) { cell.enter(); }
void leave_actor(ActorCell& cell) { cell.leave(); }

ActorCell::ActorCell(Lane& lane, const ClassTable& table, ActorIdentity identity)
    : lane_(lane), table_(table), identity_(std::make_unique<ActorIdentity>(std::move(identity))) {
  if (!table.group_limits.empty()) groups_ = std::make_unique<ConcurrencyGroups>(table);
}

ActorCell::~ActorCell() {
  if (life_) *life_ = nullptr;
  lane_.blocked(*this, false);
  if (durable_ != nullptr) durable_->detach();
}

const std::shared_ptr<ActorCell*>& ActorCell::life() {
  if (!life_) life_ = std::make_shared<ActorCell*>(this);
  return life_;
}

Result<void> ActorCell::construct(Reader& args) {
  Current before = std::exchange(current(), Current{this, nullptr});
  ++inside_;
  Result<void> result;
  try {
    void* made = nullptr;
    {
      Outside outside;
      std::span bytes(args.position(), args.remaining());
      Attachments objects = take_object_list(bytes);
      Reader rest(bytes, &objects);
      made = table_.construct(rest);
    }
    object_ = made;
    if (table_.start != nullptr) table_.start(*this);
  } catch (...) {
    Error error = current_error();
    error.message = std::string(object_ == nullptr ? "the constructor of " : "the start hook of ") +
                    table_.name + " threw: " + error.message;
    error.actor = identity_->id;
    error.incarnation = identity_->incarnation;
    error.node = identity_->node;
    result = std::move(error);
  }
  --inside_;
  current() = before;
  return result;
}

void ActorCell::wake() {
  if (scheduled_ || ended_) return;
  scheduled_ = true;
  lane_.schedule(this);
}

inline void ActorCell::append(Invocation* call) {
  call->next = nullptr;
  if (tail_ != nullptr)
    tail_->next = call;
  else
    head_ = call;
  tail_ = call;
}

void ActorCell::leave_group(Invocation& call) {
  Invocation* next = groups_->release(call);
  if (next == nullptr) return;
  append(next);
  wake();
}

std::optional<std::uint32_t> ActorCell::backlog_position() const {
  if (groups_ != nullptr) return groups_->backlog_position();
  if (head_ == nullptr || active_ < table_.concurrency) return std::nullopt;
  return turns_;
}

void ActorCell::refuse(Invocation* call, Error error) {
  call->cell = this;
  started_.push_back(call);
  call->running = true;
  ++active_;
  call->failed(std::move(error));
}

bool ActorCell::full() const { return waiting_ >= kMailboxLimit; }

Error ActorCell::overloaded() const {
  return Error(ErrorKind::overloaded, fmt::format("the mailbox of actor {} is full ({} calls)",
                                                  to_string(identity_->id), kMailboxLimit));
}

void ActorCell::accept(Invocation* call) {
  call->cell = this;
  if (ended_) {
    call->not_here();
    return;
  }
  if (full()) {
    call->refused = true;
    return refuse(call, overloaded());
  }
  if (gate_ != nullptr) {
    if (auto refusal = gate_->refusal_of(*call)) return refuse(call, std::move(*refusal));
  }
  ++waiting_;
  if (groups_ != nullptr && !groups_->admit(*call)) [[unlikely]]
    return watch_for_stall(*this);
  append(call);
  if (active_ < table_.concurrency) return wake();
  if (table_.concurrency > 1) return watch_for_stall(*this);
  if (awaited_ == nullptr || call->chain.empty()) return;
  if (std::uint64_t through = came_back_by(*call)) lane_.doubt(identity_->id, through);
}

void ActorCell::accept_timer(Invocation* call) {
  call->cell = this;
  call->is_timer = true;
  ++waiting_;
  if (groups_ != nullptr && !groups_->admit(*call)) return;
  Invocation** link = &head_;
  auto skip_timers = [&] {
    while (*link != nullptr && (*link)->is_timer) link = &(*link)->next;
  };
  skip_timers();
  if (last_was_timer_ && *link != nullptr) link = &(*link)->next;
  skip_timers();
  call->next = std::exchange(*link, call);
  if (call->next == nullptr) tail_ = call;
  lane_.note_expired_timer();
  if (active_ < table_.concurrency) wake();
}

void ActorCell::run() {
  scheduled_ = false;
  for (int runs = 0; head_ != nullptr && active_ < table_.concurrency && !ended_; ++runs) {
    if (runs > 0) lane_.poll_timers();
    if (lane_.expired_timers() != seen_timers_) [[unlikely]] {
      // A cell that is already scheduled may be ahead of the timer's work, so it yields once more.
      if (!scheduled_) seen_timers_ = lane_.expired_timers();
      wake();
      break;
    }
    if (runs == kRunsInARow) {
      // Beyond that a caller is to fill its link, which holds more than the mailbox.
      if (waiting_ < kMailboxLimit / 4) lane_.read_on();
      wake();
      break;
    }
    Invocation* call = head_;
    if (durable_ != nullptr && !durable_->may_start(*call)) break;
    head_ = call->next;
    if (head_ == nullptr) tail_ = nullptr;
    --waiting_;
    last_was_timer_ = call->is_timer;
    // A reply must not wait for the end of a long call after it.
    lane_.publish();
    if (durable_ != nullptr) durable_->before_run();
    start(call);
  }
  if (head_ != nullptr && table_.concurrency > 1) watch_for_stall(*this);
  if (durable_ != nullptr) durable_->after_runs();
  if (released_ && inside_ == 0 && !scheduled_) delete this;
}

void ActorCell::start(Invocation* call) {
  ++active_;
  started_.push_back(call);
  call->running = true;
  call->turn = ++turns_;
  if (call->deadline != 0 && steady_ns() >= call->deadline) {
    call->failed(Error(ErrorKind::deadline_exceeded, "the deadline expired before the call started running"));
    return;
  }
  if (gate_ != nullptr) {
    if (auto refusal = gate_->refusal_of(*call)) return call->failed(std::move(*refusal));
    gate_->on_start(*call);
  }
  if (durable_ != nullptr && !durable_->begin(call)) return;
  if (CallMeter* meter = CallMeter::of(lane_.index())) meter->begin(table_, *call);
  Current before = std::exchange(current(), Current{this, call});
  ++inside_;
  if (void* object = durable_ != nullptr ? durable_->begin_method(*call) : object_) call->start(object);
  --inside_;
  current() = before;
  if (ended_ && inside_ == 0) finish_end();
}

void ActorCell::replay(Invocation* call) {
  call->cell = this;
  ++active_;
  started_.push_back(call);
  call->running = true;
  call->turn = ++turns_;
  Current before = std::exchange(current(), Current{this, call});
  ++inside_;
  if (void* object = durable_ != nullptr ? durable_->begin_method(*call) : object_) call->start(object);
  --inside_;
  current() = before;
}

void ActorCell::leave() {
  --inside_;
  if (!ended_ || inside_ > 0) return;
  finish_end();
  if (released_ && inside_ == 0 && !scheduled_) delete this;
}

void ActorCell::done(Invocation* call) {
  if (CallMeter* meter = CallMeter::of(lane_.index())) meter->end(table_, *call, call->error_.get());
  std::erase(started_, call);
  if (!call->pausable() || call->running) --active_;
  call->running = false;
  if (groups_ != nullptr) [[unlikely]]
    leave_group(*call);
  if (gate_ != nullptr) gate_->on_finish(call);
  if (durable_ != nullptr)
    durable_->finished(call);
  else
    call->reply();
  if (head_ != nullptr && active_ < table_.concurrency) wake();
}

void ActorCell::paused(Invocation* call) {
  if (!call->running) return;
  call->running = false;
  --active_;
  if (groups_ != nullptr) leave_group(*call);
  if (head_ != nullptr && active_ < table_.concurrency) wake();
}

void ActorCell::resumed(Invocation* call) {
  if (call->running) return;
  if (groups_ != nullptr) groups_->occupy(*call);
  call->running = true;
  ++active_;
}

bool ActorCell::take_waiting(Invocation& call) {
  if (groups_ != nullptr && groups_->remove(call)) {
    --waiting_;
    return true;
  }
  Invocation* before = nullptr;
  for (Invocation* at = head_; at != nullptr; before = at, at = at->next) {
    if (at != &call) continue;
    (before != nullptr ? before->next : head_) = at->next;
    if (tail_ == at) tail_ = before;
    --waiting_;
    if (groups_ != nullptr) leave_group(call);
    return true;
  }
  return false;
}

void ActorCell::cancel(Invocation& call) {
  if (is_tell(call)) return;
  call.cancelled = true;
  if (take_waiting(call)) {
    delete &call;
    return;
  }
  // A stream that waits for credit: it goes on, to its end, in a turn of its own.
  if (call.pausable() && !call.running) return call.grant(1);
  call.interrupted = true;
  if (const DynamicClasses* classes = dynamic_classes()) classes->on_cancel(call);
  call_waits_for(&call, call.awaits);
}

void ActorCell::call_waits_for(Invocation* call, CallState* state) {
  if (call == nullptr) return;
  call->awaits = state;
  // A durable actor's calls run to their end: its journal tells what they did.
  if (state == nullptr || !call->interrupted || durable_ != nullptr) return;
  call->interrupted = false;
  state->cancel(
      Error(ErrorKind::cancelled, "the call that was waiting for this result was cancelled by its caller"));
}

Invocation* ActorCell::find_running(const Invocation* call, std::uint32_t turn) const {
  auto at = std::find_if(started_.begin(), started_.end(),
                         [&](const Invocation* one) { return one == call && one->turn == turn; });
  return at == started_.end() ? nullptr : *at;
}

Invocation* ActorCell::find_local(std::uint64_t call_number) const {
  auto matches = [&](const Invocation* call) {
    return call->peer == nullptr && call->call_number == call_number;
  };
  for (Invocation* at = head_; at != nullptr; at = at->next) {
    if (matches(at)) return at;
  }
  auto at = std::find_if(started_.begin(), started_.end(), matches);
  if (at != started_.end()) return *at;
  return groups_ != nullptr ? groups_->find(matches) : nullptr;
}

void ActorCell::cancel(std::uint64_t call_number) {
  if (Invocation* call = find_local(call_number)) cancel(*call);
}

void ActorCell::grant(std::uint64_t call_number, std::uint32_t items) {
  if (Invocation* call = find_local(call_number)) call->grant(items);
}

// ---- cycles ----

namespace {

// The path of a probe begins with nobody when it follows a call that came back. Nothing but a limit would end
// such a cycle, so waits with a limit belong to it too.
bool follows_one_that_came_back(const HopList& path) { return !path.empty() && !path.begin()->actor; }

}  // namespace

std::vector<CallState*> ActorCell::needed(bool with_limits) const {
  std::vector<CallState*> calls;
  if (awaited_ == nullptr || &awaited_->lane() != &lane_ || awaited_->done()) return calls;
  awaited_->add_needed(calls);
  // On one stack the blocked method cannot go on before the continuation above it does.
  if (!lane_.hands_off()) {
    for (CallState* state : beside_) state->add_needed(calls);
  }
  if (durable_ != nullptr) durable_->outbox().add_carriers(*awaited_, calls);
  std::erase_if(calls, [&](const CallState* call) {
    return call->done() || (call->in_flight.timer != 0 && !with_limits);
  });
  return calls;
}

std::uint64_t ActorCell::came_back_by(const Invocation& call) const {
  if (table_.concurrency > 1 || is_tell(call)) return 0;  // nobody waits for one way
  for (const Hop& hop : call.chain) {
    if (hop.actor != identity_->id) continue;
    for (const CallState* state : needed(true)) {
      if (state->in_flight.call == hop.call) return hop.call;
    }
  }
  return 0;
}

Error ActorCell::cycle_error(const HopList& chain) const {
  std::string text;
  for (const Hop& hop : chain) {
    if (hop.actor) text += to_string(hop.actor) + " -> ";
  }
  text += to_string(identity_->id) + " (" + table_.name + ")";
  return Error(ErrorKind::cycle, fmt::format("deadlock: the callee is waiting for the caller: {}", text));
}

void ActorCell::answers_with(CallState* state) {
  awaited_ = state;
  lane_.blocked(*this, state != nullptr && table_.concurrency == 1);
}

void ActorCell::waits_for(CallState* state, bool for_ever) {
  answers_with(state);
  if (state == nullptr) return;
  if (!for_ever) lane_.blocked(*this, false);
  // What is done is told now: the next turn of this actor may be far.
  if (durable_ != nullptr) durable_->before_wait();
  // What waits in the mailbox of a concurrent actor need not wait for the end of this.
  if (head_ != nullptr && active_ < table_.concurrency && lane_.hands_off()) return wake();
  for (Invocation* at = head_; at != nullptr; at = at->next) {
    if (at->chain.empty()) continue;
    if (std::uint64_t through = came_back_by(*at)) return lane_.doubt(identity_->id, through);
  }
}

void ActorCell::waits_beside(CallState& state) {
  if (&state.lane() == &lane_) beside_.push_back(&state);
}

void ActorCell::waited_beside(CallState& state) { std::erase(beside_, &state); }

// Nothing else is under way that may end the wait.
bool ActorCell::is_stuck(bool with_limits) const {
  return !ended_ && active_ == 1 && table_.concurrency == 1 &&
         (with_limits ? awaited_ != nullptr : blocked != 0);
}

void ActorCell::probe() { pass_on({}, 0); }

bool ActorCell::probe_for(std::uint64_t call) {
  std::vector<CallState*> calls = needed(true);
  if (std::none_of(calls.begin(), calls.end(), [&](const CallState* s) { return s->in_flight.call == call; }))
    return false;
  HopList path;
  path.push_back(Hop());
  pass_on(path, call);
  return true;
}

// Along the call `through`, or all that it needs when 0.
void ActorCell::pass_on(const HopList& path, std::uint64_t through) {
  bool with_limits = follows_one_that_came_back(path);
  if (!is_stuck(with_limits) || path.size() + 2 > kMaxChain) return;
  std::vector<CallState*> calls = needed(with_limits);
  if (through != 0) std::erase_if(calls, [&](const CallState* s) { return s->in_flight.call != through; });
  // Of very many some, others the next time.
  std::size_t first = calls.size() > kMostProbed ? ++probes_ * kMostProbed : 0;
  for (std::size_t i = 0; i < std::min(calls.size(), kMostProbed); ++i) {
    const CallState& call = *calls[(first + i) % calls.size()];
    HopList longer = path;
    longer.push_back({identity_->id, call.in_flight.call});
    if (auto items = call.items()) longer.push_back({{}, *items});
    lane_.routes().probe(call, std::move(longer));
  }
}

void ActorCell::probed(Invocation& call, const HopList& from) {
  HopList path;
  for (const Hop& hop : from) {
    bool last = &hop + 1 == from.end();
    // A stream's reader waits for what is on its way unless it has all that was sent.
    if (last && from.size() > 1 && !hop.actor) {
      if (hop.call != call.items) return;
    } else {
      path.push_back(hop);
    }
  }
  bool with_limits = follows_one_that_came_back(path);
  if (!is_stuck(with_limits)) return;
  const Hop *first = path.begin() + (with_limits ? 1 : 0), *end = path.end();
  const Hop* self = std::find_if(first, end, [&](const Hop& hop) { return hop.actor == identity_->id; });
  if (self == end) return pass_on(path, 0);
  if (self != first) return;
  std::vector<CallState*> calls = needed(with_limits);
  bool waits_still = std::any_of(calls.begin(), calls.end(),
                                 [&](const CallState* s) { return s->in_flight.call == first->call; });
  // All others have waited since they passed it on, or one of them would have been answered: by this call.
  // One that came because of this very wait may be the only one of its cycle in a mailbox.
  bool least = std::all_of(first, end, [&](const Hop& hop) { return first->actor <= hop.actor; });
  if (waits_still && (least || came_back_by(call) != 0) && take_waiting(call))
    refuse(&call, cycle_error(path));
}

void ActorCell::probed(std::uint64_t call_number, const HopList& path) {
  if (Invocation* call = find_local(call_number)) probed(*call, path);
}

// ---- the end ----

void ActorCell::end(const Error& why) {
  if (ended_) {
    if (object_ != nullptr) cancel_waits();  // those that it has begun since; a destructor's go on
    return;
  }
  ended_ = true;
  end_ = why;
  // All callers hear of it before more code of this actor runs, which may take long, and each in the order of
  // its calls: so those that it makes again keep it.
  if (durable_ != nullptr) durable_->end();
  for (Invocation* call : started_) call->cut_off();
  if (groups_ != nullptr) {
    for (Invocation* call : groups_->take_all()) append(call);
  }
  while (Invocation* call = head_) {
    head_ = call->next;
    call->not_here();
  }
  tail_ = nullptr;
  waiting_ = 0;
  lane_.tell_callers(callers_, identity_->id, identity_->incarnation);
  cancel_waits();
  // What runs now ends by itself, and the last to leave comes back here.
  if (inside_ == 0) finish_end();
}

void ActorCell::kill() { end(Error(ErrorKind::cancelled, "it was killed")); }

void ActorCell::cancel_waits() {
  std::vector<Ref<CallState>> waits;
  for (const Invocation* call : started_) {
    if (call->awaits != nullptr) waits.push_back(Ref<CallState>::share(call->awaits));
  }
  for (CallState* state : beside_) waits.push_back(Ref<CallState>::share(state));
  if (awaited_ != nullptr) waits.push_back(Ref<CallState>::share(awaited_));
  for (auto& state : waits) state->cancel(Error(ErrorKind::cancelled, "the actor was terminated"));
}

bool ActorCell::ask_whether_ended() {
  if (before_destructor_ && !ended_) kill();
  return ended_;
}

Error ActorCell::died() const { return died_error(identity_->id, identity_->incarnation, &end_); }

void ActorCell::finish_end() {
  if (object_ == nullptr) return;
  ++inside_;
  // What a frame holds may wait as it is destroyed: others end or go on meanwhile, and the last of them comes
  // back here.
  while (!started_.empty() && inside_ == 1) {
    Invocation* call = started_.front();
    call->abandon();
    call->failed(died());
  }
  if (inside_ > 1) {
    --inside_;
    return;
  }
  Current before = std::exchange(current(), Current{this, nullptr});
  if (before_destructor_) before_destructor_();
  {
    tsan::ProgramScope shown;
    table_.destroy(std::exchange(object_, nullptr));
  }
  before_destructor_ = nullptr;
  if (life_) *life_ = nullptr;
  current() = before;
  --inside_;
}

void ActorCell::release() {
  released_ = true;
  if (!ended_) end(Error(ErrorKind::cancelled, "its process is exiting"));
  if (inside_ == 0 && !scheduled_) delete this;
}

}  // namespace troupe
