// One-shot timers and continuations for the library's own bookkeeping. Both require the lane's lock.
#pragma once

#include <cstdint>
#include <utility>

#include "runtime/lane/lane.h"
#include "troupe/future.h"

namespace troupe::detail {

enum class Runs : bool {
  between_methods,
  // The callback runs no user code, so it may also run while a long method occupies the lane.
  during_methods
};

template <class State, class F>
void when_done(const Ref<State>& state, Runs when, F f) {
  auto* continuation = new Continuation<State, F>(state, std::move(f));
  continuation->runs_during_methods = when == Runs::during_methods;
  state->set_continuation(continuation);
}

// Calls f() at a time in steady nanoseconds. If the lane stops or the returned state is canceled first, it
// calls on_canceled(error) instead. Neither is called on a lane that has already stopped.
template <class F, class OnCanceled>
Ref<FutureState<void>> start_timer(Lane& lane, std::int64_t at, F f, Runs when, OnCanceled on_canceled) {
  auto timer = Ref<FutureState<void>>::adopt(new FutureState<void>(lane));
  if (lane.stopping()) return timer;
  when_done(timer, when,
            [f = std::move(f), on_canceled = std::move(on_canceled)](const FutureState<void>& ended) mutable {
              if (ended.error().kind == ErrorKind::deadline_exceeded)
                f();
              else
                on_canceled(ended.error());
            });
  lane.set_deadline(*timer, at);
  return timer;
}

template <class F>
Ref<FutureState<void>> start_timer(Lane& lane, std::int64_t at, F f, Runs when = Runs::between_methods) {
  return start_timer(lane, at, std::move(f), when, [](const Error&) {});
}

}  // namespace troupe::detail
