#include "troupe/detail/arguments.h"

#include "core/base/clock.h"
#include "runtime/lane/lane.h"

namespace troupe::detail {

void fail_at(CallState& state, std::int64_t limit) {
  if (limit == 0) return;
  run_on(state.lane(), [kept = Ref<CallState>::share(&state), limit] {
    if (!kept->done()) kept->lane().set_deadline(*kept, limit);
  });
}

std::chrono::nanoseconds time_until(std::int64_t limit) {
  return std::chrono::nanoseconds(limit - steady_ns());
}

}  // namespace troupe::detail
