#include "troupe/future.h"

#include <fmt/core.h>

#include "actors/api/internal/interruptible.h"
#include "actors/api/workers/lending.h"
#include "core/base/clock.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/invocation.h"
#include "runtime/call/route.h"
#include "runtime/lane/lane.h"
#include "runtime/lane/user_code_scope.h"
#include "runtime/process/process.h"
#include "runtime/waits/declared_waits.h"
#include "runtime/waits/thread_waits.h"
#include "troupe/detail/dependency.h"
#include "troupe/stream.h"

namespace troupe::detail {

namespace {

[[gnu::noinline]] bool wait_with_checks(CallState& state, std::int64_t limit, Interruptible::Check check) {
  for (;; check()) {
    std::int64_t until = steady_ns() + Interruptible::kIntervalNs;
    if (limit != 0 && limit <= until) return wait_outside_actors(state, limit);
    if (wait_outside_actors(state, until)) return true;
    if (state.lane().stopping()) return false;
  }
}

// The check may run user code, so the thread leaves its lane for it.
bool wait_in_actor(CallState& state, std::int64_t limit) {
  Interruptible::Check check = Interruptible::check();
  if (check == nullptr) return state.lane().wait(state, limit);
  for (;;) {
    std::int64_t until = steady_ns() + Interruptible::kIntervalNs;
    if (limit != 0 && limit <= until) return state.lane().wait(state, limit);
    if (state.lane().wait(state, until)) return true;
    if (state.lane().stopping()) return false;
    Outside outside;
    check();
  }
}

}  // namespace

bool wait(CallState& state, std::int64_t limit_ns) {
  struct Completion {
    const CallState& state;
    ~Completion() { state.acquire_completion(); }
  } completion{state};
  if (state.lane().is_orphaned() && !state.done()) [[unlikely]]
    throw_failure(Process::error_of_forks());
  state.help(limit_ns);
  if (state.done()) return true;
  Inside inside;
  const Current& code = current();
  ThreadWait visible(state, code, limit_ns);
  ActorCell* cell = code.cell;
  if (cell == nullptr) {
    Interruptible::Check check = Interruptible::check();
    return check != nullptr ? wait_with_checks(state, limit_ns, check) : wait_outside_actors(state, limit_ns);
  }
  if (CallState* result = current().result) {
    struct Beside {
      Current here = current();
      CallState& state;
      ~Beside() {
        here.cell->waited_beside(state);
        here.result->follow(nullptr);
        current() = here;
      }
    } waiting{.state = state};
    if (limit_ns == 0) {
      result->follow(&state);
      if (cell->in_get) cell->waits_beside(state);
    }
    FunctionWait lending(*cell, limit_ns != 0);
    return state.lane().wait(state, limit_ns);
  }
  struct Wait {
    Current here = current();
    Wait() { here.cell->in_get = true; }
    ~Wait() {
      here.cell->in_get = false;
      here.cell->waits_for(nullptr);
      here.cell->call_waits_for(here.call, nullptr);
      current() = here;  // others may have run on this thread meanwhile
    }
  } waiting;
  cell->waits_for(&state, limit_ns == 0);
  cell->call_waits_for(current().call, &state);
  FunctionWait lending(*cell, limit_ns != 0);
  return wait_in_actor(state, limit_ns);
}

// Code on a lane is what would read of the end, and others there may have to run first. A light actor lends
// its lane for that, now and then.
bool look(CallState& state) {
  constexpr std::int64_t kTurn = 50'000, kBetween = 200'000;
  static thread_local std::int64_t lent = 0;
  Inside inside;
  Lane* here = Lane::current();
  if (here == nullptr) {
    bool is_done = state.done();
    state.acquire_completion();
    return is_done;
  }
  if (!here->hands_off()) return wait(state, steady_ns());
  here->look();
  // A function that polls is waiting too, and its nested functions may need its CPUs.
  bool should_lend = here->has_more_to_run() || is_in_function();
  if (state.done() || !should_lend || steady_ns() - lent < kBetween) return state.done();
  bool done = wait(state, steady_ns() + kTurn);
  lent = steady_ns();
  return done;
}

std::shared_ptr<void> depend_on_any(std::vector<Ref<CallState>> futures) {
  return declare_dependency(std::move(futures));
}

std::shared_ptr<void> keep_books_for_dependency() { return declare_bookkeeper(); }

void cancel(CallState& state) {
  Inside inside;
  state.cancel(Error(ErrorKind::cancelled, "the caller cancelled the call"));
  if (holds(state.lane())) state.lane().publish();
}

Lane& default_lane() { return Process::get().default_lane(); }

void on_lane(Lane& lane, LaneTask* task) { lane.post(task); }

bool holds(const Lane& lane) { return Lane::current() == &lane; }

std::int64_t limit_after(std::chrono::nanoseconds time) { return deadline_after(time); }

namespace {

constinit thread_local CallState* suspended_on = nullptr;

// Call this before a program coroutine resumes. A coroutine that is cancelled follows no further wait, so a
// source exists only if the cancellation arrived during the last wait, possibly too late to interrupt it.
bool has_delivered_cancellation(CallState& result) {
  if (!result.done()) return false;
  std::vector<CallState*> sources;
  result.add_sources(sources);
  return sources.empty() ||
         (sources[0]->status() == CallState::kFailed && sources[0]->error().kind == ErrorKind::cancelled);
}

// A cancellation that arrives while the coroutine is not waiting interrupts its next wait.
void program_coroutine_waits(CallState& result, CallState* state) {
  if (state == nullptr || !result.done())
    result.follow(state);
  else
    state->cancel(Error(ErrorKind::cancelled, "the caller cancelled the call"));
}

void note_waiting(const Current& who, CallState* state) {
  if (who.cell == nullptr) {
    if (who.result != nullptr) program_coroutine_waits(*who.result, state);
    return;
  }
  who.cell->waits_for(state);
  who.cell->call_waits_for(who.call, state);
  function_waits(*who.cell, state != nullptr);
}

}  // namespace

void suspends_on(CallState* state) { suspended_on = state; }

void Running::left() {
  if (CallState* state = std::exchange(suspended_on, nullptr)) note_waiting(current(), state);
}

void throw_empty() {
  throw_failure(Error(ErrorKind::invalid_argument,
                      "this future is empty: its result was already consumed by get(), then() or co_await, "
                      "or it never had one"));
}

void throw_unanswered() {
  throw_failure(Error(ErrorKind::cancelled, "the process is exiting, so no reply can arrive"));
}

void expect_no_actor(const char* what) {
  if (current().cell == nullptr) return;
  throw_failure(Error(
      ErrorKind::invalid_argument,
      fmt::format("{} cannot be called inside an actor; return the Task from the method instead", what)));
}

Lane* actors_lane_beside(const Lane& lane) {
  ActorCell* cell = current().cell;
  return cell == nullptr || &cell->lane() == &lane ? nullptr : &cell->lane();
}

void answer_waits_for(Invocation& call, CallState* state) {
  if (call.cell->table().concurrency == 1) call.cell->answers_with(state);
  call.cell->call_waits_for(&call, state);
  function_waits(*call.cell, state != nullptr);
}

Error failure_of(std::exception_ptr exception) {
  try {
    std::rethrow_exception(exception);
  } catch (const ThrowsError& e) {
    return e.error();
  } catch (...) {
    return current_error();
  }
}

void Resume::run() {
  std::coroutine_handle<> handle = handle_;
  Current as = as_;
  delete this;
  if (!handle) return;
  Current before = std::exchange(current(), as);
  if (as.cell != nullptr) as.cell->enter();
  bool is_delivered = as.cell == nullptr && as.result != nullptr && has_delivered_cancellation(*as.result);
  note_waiting(as, nullptr);
  Running().code([&] {
    handle.resume();
    if (is_delivered) suspends_on(nullptr);  // A cancellation interrupts only one wait.
  });
  current() = before;
  if (as.cell != nullptr) as.cell->leave();
}

void FinalAwaiter::schedule_here(Hook* hook) noexcept {
  Inside inside;
  hook->queued = true;
  Lane::current()->schedule(hook);
}

void grant_credit(CallState& state, std::uint32_t items) {
  Inside inside;
  run_on(state.lane(), [state = Ref<CallState>::share(&state), items] {
    if (state->done()) return;
    state->lane().routes().grant(*state, items);
    state->lane().publish();
  });
}

void Readers::add(std::function<void()> reader) {
  {
    std::lock_guard lock(mutex_);
    if (!done_) return waiting_.push_back(std::move(reader));
  }
  reader();
}

void Readers::tell() {
  std::vector<std::function<void()>> all;
  {
    std::lock_guard lock(mutex_);
    done_ = true;
    all.swap(waiting_);
  }
  for (auto& reader : all) reader();
}

}  // namespace troupe::detail
