// Future<R>: the result of a call that may not be there yet. Move-only, with one consumer; any thread.
//
//   get()       waits; returns the value or throws a Failure. A thread of the driver drives its calls meanwhile
//   get(limit)  the same, but throws DeadlineExceeded after `limit`; the call goes on, get() may be repeated
//   then(f)     f(value) runs on the lane of the call when the value is there; failures pass f by
//   ready()     whether it is done, without waiting for it; may be polled. A light actor gives others of its lane a turn
//   co_await    inside Task, Generator: suspends the coroutine, not the thread
//   cancel()    ends the wait with Cancelled and tells the actor (context().cancelled()); what its method waits
//               for is cancelled too, and so are the calls that a combined future is made of
//
// A future that is dropped lets its call go on and ignores the result; an exception is logged. One whose
// result was taken, or that never had one, is empty: all but valid() throw InvalidArgument.
#pragma once

#include <atomic>
#include <chrono>
#include <coroutine>
#include <exception>
#include <optional>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "core/base/ref.h"
#include "core/codec/archive.h"
#include "runtime/call/behalf.h"
#include "runtime/call/call_state.h"
#include "runtime/lane/task.h"
#include "runtime/lane/user_code_scope.h"
#include "troupe/errors.h"

namespace troupe {

class Invocation;

template <class R>
class Future;
template <class R>
class SharedFuture;

namespace detail {

struct Unit {};

template <class R>
using Stored = std::conditional_t<std::is_void_v<R>, Unit, R>;

template <class R>
class FutureState : public CallState {
 public:
  using CallState::CallState;
  std::optional<Stored<R>> value;

 protected:
  void decode_value(Reader&) override {}  // no reply comes for it
};

// The state of a call, whose reply may come from another process.
template <class R>
class CallFutureState final : public FutureState<R> {
 public:
  using FutureState<R>::FutureState;

 protected:
  void decode_value(Reader& reply) override {
    if constexpr (std::is_void_v<R>) {
      this->value.emplace();
    } else {
      static_assert(std::is_default_constructible_v<R>,
                    "a result type needs a default constructor to be received");
      codec_internal::read(reply, this->value.emplace());
    }
  }
};

// The state of then(), or of the next item of a stream: there after another one, on the same lane.
template <class R>
class LaterState final : public FutureState<R> {
 public:
  LaterState(Lane& lane, CallState* source) : FutureState<R>(lane), source_(source) {}
  // Null before `source` may be gone.
  void follow(CallState* source) override { source_ = source; }
  void add_awaited(std::vector<CallState*>& out) override {
    if (source_ != nullptr && &source_->lane() == &this->lane()) out.push_back(source_);
  }
  void add_sources(std::vector<CallState*>& out) override {
    // A stream goes on when nobody waits for its next item any more.
    if (source_ != nullptr && !source_->items()) out.push_back(source_);
  }

 private:
  CallState* source_;
};

// Implemented in actors/api/future.cpp.
bool wait(CallState& state, std::int64_t limit_ns);  // limit: steady nanoseconds, 0: none
bool look(CallState& state);                         // whether it is done; does not wait
[[noreturn]] void throw_empty();
void cancel(CallState& state);
Lane& default_lane();
// Runs f under the baton of the state's lane: now if this thread holds it, else as a task.
void on_lane(Lane& lane, LaneTask* task);
bool holds(const Lane& lane);
std::int64_t limit_after(std::chrono::nanoseconds time);

// A coroutine that runs now waits for this: told when it has left the stack, which lets cycles be found.
void suspends_on(CallState* state);
// Runs a coroutine until it suspends or ends.
class Running {
 public:
  template <class F>
  void code(F resume) {
    {
      Outside outside;
      resume();
    }
    left();
  }

 private:
  void left();
};
[[noreturn]] void throw_unanswered();
void expect_no_actor(const char* what);  // throws InvalidArgument in an actor's code
// The lane of the actor that runs, when it is not the given one; null for the program and on that lane.
Lane* actors_lane_beside(const Lane& lane);
// The actor's method has returned a future: no other of its calls is served until that is done (null: it is).
void answer_waits_for(Invocation& call, CallState* state);

template <class F>
void run_on(Lane& lane, F f) {
  Inside inside;
  if (holds(lane))
    f();
  else
    on_lane(lane, new FunctionTask<F>(std::move(f)));
}

template <class R>
void take_error(FutureState<R>& state) {
  if (state.status() == CallState::kFailed) throw_failure(state.error());
}

template <class R>
R take_value(FutureState<R>& state) {
  take_error(state);
  if constexpr (!std::is_void_v<R>) return std::move(*state.value);
}

// Calls f, somebody's code, with the value of a state that is done and has one.
template <class R, class F>
decltype(auto) apply_value(FutureState<R>& state, F& f) {
  Outside outside;
  if constexpr (std::is_void_v<R>)
    return f();
  else
    return f(std::move(*state.value));
}

template <class R, class F>
struct ResultOf {
  using type = std::invoke_result_t<F&, R>;
};
template <class F>
struct ResultOf<void, F> {
  using type = std::invoke_result_t<F&>;
};

template <class R>
struct IsFuture : std::false_type {
  using inner = R;
};
template <class R>
struct IsFuture<Future<R>> : std::true_type {
  using inner = R;
};

Error failure_of(std::exception_ptr exception);

// Copies the outcome of one finished state into another of the same type.
template <class R>
void settle(FutureState<R>& to, FutureState<R>& from) {
  if (to.done()) return;
  if (from.status() == CallState::kFailed) {
    to.fail(from.error());
  } else {
    to.value = std::move(from.value);
    to.finish_value();
  }
}

template <class State, class F>
class Continuation final : public Runnable, public Pooled {
 public:
  Continuation(Ref<State> state, F f) : state_(std::move(state)), f_(std::move(f)) {}
  void run() override {
    Ref<State> state = std::move(state_);
    F f = std::move(f_);
    delete this;
    f(*state);
  }
  void discard() override { delete this; }

 private:
  Ref<State> state_;
  F f_;
};

// Runs f(state) on the state's lane once it is done.
template <class State, class F>
void when_done(const Ref<State>& state, F f) {
  state->set_continuation(new Continuation<State, F>(state, std::move(f)));
}

// An actor goes on on its own lane: what comes on another one is brought there.
template <class R>
Ref<FutureState<R>> bring_here(Ref<FutureState<R>> state) {
  Lane* here = actors_lane_beside(state->lane());
  if (here == nullptr) return state;
  auto target = Ref<LaterState<R>>::adopt(new LaterState<R>(*here, state.get()));
  when_done(state, [target](FutureState<R>& from) {
    run_on(target->lane(), [target, done = Ref<FutureState<R>>::share(&from)] {
      target->follow(nullptr);
      settle(*target, *done);
    });
  });
  return Ref<FutureState<R>>::adopt(target.leave());
}

}  // namespace detail

template <class R>
class [[nodiscard]] Future {
 public:
  using State = detail::FutureState<R>;

  Future() = default;
  explicit Future(Ref<State> state) : state_(std::move(state)) {}
  Future(Future&&) noexcept = default;
  Future& operator=(Future&&) noexcept = default;

  bool valid() const { return static_cast<bool>(state_); }
  bool ready() const { return held().done() || detail::look(*state_); }

  R get() {
    if (!held().done() && !detail::wait(*state_, 0)) detail::throw_unanswered();
    Ref<State> state = std::move(state_);
    state_ = nullptr;
    return detail::take_value(*state);
  }

  R get(std::chrono::nanoseconds limit) {
    if (!wait_for(limit)) throw DeadlineExceeded(Error(ErrorKind::deadline_exceeded, "get() timed out"));
    return get();
  }

  // True when the result, or a failure, is there.
  bool wait_for(std::chrono::nanoseconds limit) {
    return held().done() || detail::wait(*state_, detail::limit_after(limit));
  }

  void cancel() { detail::cancel(held()); }

  // f takes the value (nothing for void) and returns a value, void or a Future, which is waited for.
  template <class F>
  auto then(F f) && {
    using Returned = typename detail::ResultOf<R, F>::type;
    using Inner = typename detail::IsFuture<Returned>::inner;
    using Later = detail::LaterState<Inner>;
    Ref<State> source = detail::bring_here(release());
    auto target = Ref<Later>::adopt(new Later(source->lane(), source.get()));
    detail::when_done(source, [target, f = std::move(f), whose = Behalf()](State& from) mutable {
      target->follow(nullptr);
      if (from.status() == CallState::kFailed) {
        target->fail(from.error());
        return;
      }
      Acting acting(whose, *target);
      if (!acting) return target->fail(Error(ErrorKind::cancelled, "the waiting actor has exited"));
      try {
        if constexpr (detail::IsFuture<Returned>::value) {
          Returned next = detail::apply_value(from, f);
          target->follow(next.state().get());
          detail::when_done(next.state(), [target](detail::FutureState<Inner>& done) {
            detail::run_on(target->lane(), [target, done = Ref<detail::FutureState<Inner>>::share(&done)] {
              target->follow(nullptr);
              detail::settle(*target, *done);
            });
          });
        } else if constexpr (std::is_void_v<Inner>) {
          detail::apply_value(from, f);
          target->value.emplace();
          target->finish_value();
        } else {
          target->value.emplace(detail::apply_value(from, f));
          target->finish_value();
        }
      } catch (...) {
        target->fail(detail::failure_of(std::current_exception()));
      }
    });
    return Future<Inner>(Ref<detail::FutureState<Inner>>::adopt(target.leave()));
  }

  // The same for several readers.
  SharedFuture<R> share() &&;

  // For the runtime: who takes the state over.
  const Ref<State>& state() const { return held(), state_; }
  Ref<State> release() { return held(), std::move(state_); }

 private:
  State& held() const {
    if (!state_) detail::throw_empty();
    return *state_;
  }

  Ref<State> state_;
};

// The other side of a future that is not a call: for methods that answer later, and for tests. Copyable; any
// thread. Dropping all copies without an answer fails the future with Cancelled.
template <class R>
class Promise {
 public:
  Promise() : state_(std::make_shared<Holder>()) {}
  Future<R> future() {
    Future<R> future(state_->state);
    state_->has_future.store(true, std::memory_order_release);
    return future;
  }

  // Returns false if the promise has an answer, or if nobody waits for one: the future was canceled or
  // destroyed, or a method has returned it and the caller has canceled, timed out or died.
  bool is_awaited() const {
    const Holder& holder = *state_;
    return !holder.is_answered.load(std::memory_order_acquire) && !holder.state->done() &&
           (!holder.has_future.load(std::memory_order_acquire) || holder.state->is_shared());
  }

  template <class... V>
  void set_value(V&&... value) {
    try_set_value(std::forward<V>(value)...);
  }
  // Also returns whether the value was accepted, which is the case if is_awaited() was true. A caller that
  // gives up while the value is on its way still misses it.
  template <class... V>
  bool try_set_value(V&&... value) {
    auto holder = state_;
    auto values = std::make_tuple(std::forward<V>(value)...);
    Inside inside;  // On the future's lane, no cancellation arrives between the check and the answer.
    bool was_awaited = is_awaited();
    if (holder->is_answered.exchange(true, std::memory_order_acq_rel)) return false;
    detail::run_on(holder->state->lane(), [holder, v = std::move(values)]() mutable {
      if (holder->state->done()) return;
      std::apply([&](auto&&... x) { holder->state->value.emplace(std::move(x)...); }, std::move(v));
      holder->state->finish_value();
    });
    return was_awaited;
  }
  void set_error(Error error) {
    auto holder = state_;
    if (holder->is_answered.exchange(true, std::memory_order_acq_rel)) return;
    detail::run_on(holder->state->lane(), [holder, error = std::move(error)] { holder->state->fail(error); });
  }

 private:
  struct Holder {
    Ref<detail::FutureState<R>> state =
        Ref<detail::FutureState<R>>::adopt(new detail::FutureState<R>(detail::default_lane()));
    std::atomic<bool> has_future{false}, is_answered{false};
    ~Holder() {
      if (state->done()) return;
      detail::run_on(state->lane(), [s = state] {
        s->fail(Error(ErrorKind::cancelled, "the promise was destroyed without a result"));
      });
    }
  };
  std::shared_ptr<Holder> state_;
};

template <class R>
Future<std::decay_t<R>> make_ready(R&& value) {
  Promise<std::decay_t<R>> promise;
  auto future = promise.future();
  promise.set_value(std::forward<R>(value));
  return future;
}

}  // namespace troupe

#include "troupe/detail/shared_future.h"
