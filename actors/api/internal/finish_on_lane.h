// Completes a future from any thread.
#pragma once

#include <utility>

#include "runtime/lane/lane.h"
#include "troupe/future.h"

namespace troupe::detail {

// The result is dropped if the future has already finished, for example because it was canceled.
template <class T>
void finish_on_lane(const Ref<FutureState<T>>& state, Result<T> result) {
  run_on(state->lane(), [state, result = std::move(result)]() mutable {
    if (state->done()) return;
    if (!result) return state->fail(result.error());
    if constexpr (std::is_void_v<T>)
      state->value.emplace();
    else
      state->value.emplace(std::move(*result));
    state->finish_value();
  });
}

}  // namespace troupe::detail
