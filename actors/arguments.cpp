#include "troupe/detail/arguments.h"

#include "core/base/clock.h"
#include "runtime/lane/lane.h"

namespace troupe::detail {

std::int64_t limit_arguments(CallState& all, std::chrono::nanoseconds deadline) {
  if (deadline.count() <= 0) return 0;
  std::int64_t limit = limit_after(deadline);
  run_on(all.lane(), [state = Ref<CallState>::share(&all), limit] {
    if (!state->done()) state->lane().set_deadline(*state, limit);
  });
  return limit;
}

std::chrono::nanoseconds time_until(std::int64_t limit) {
  return std::chrono::nanoseconds(limit - steady_ns());
}

}  // namespace troupe::detail
