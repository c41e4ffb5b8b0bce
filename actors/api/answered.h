// Turns responses of the control plane into futures.
#pragma once

#include <type_traits>
#include <utility>

#include "core/base/ref.h"
#include "runtime/lane/lane.h"
#include "runtime/lane/user_code_scope.h"
#include "runtime/process/process.h"
#include "troupe/future.h"

namespace troupe::detail {

// `ask` receives the callback for the response. A Future<void> discards the response's value. Prefer that to
// a continuation, which would keep the future alive forever if the lane stopped before the response arrived.
template <class T, class Ask>
Future<T> answered(Ask&& ask, FutureState<T>* new_state = nullptr) {
  auto state =
      Ref<FutureState<T>>::adopt(new_state != nullptr ? new_state : new FutureState<T>(default_lane()));
  ask([state](auto answer) {
    run_on(state->lane(), [state, answer = std::move(answer)]() mutable {
      if (state->done()) return;
      if (!answer) {
        state->fail(answer.error());
        return;
      }
      if constexpr (std::is_void_v<T>) {
        state->value.emplace();
      } else {
        state->value.emplace(std::move(*answer));
      }
      state->finish_value();
    });
  });
  return Future<T>(std::move(state));
}

}  // namespace troupe::detail
