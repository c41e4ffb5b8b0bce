// Runs the method of Description::on_start() as the last step of an actor's construction.
#include "runtime/call/actor_cell.h"
#include "runtime/call/invocation.h"
#include "runtime/lane/lane.h"
#include "troupe/detail/table_of.h"

namespace troupe::detail {

void run_start_hook(ActorCell& cell, Invocation* hook) {
  auto state = Ref<FutureState<void>>::adopt(new FutureState<void>(cell.lane()));
  hook->method = kPing;
  hook->state = Ref<CallState>::share(state.get());
  hook->states_lane = &cell.lane();
  cell.replay(hook);
  Current here = current();
  bool is_done = cell.lane().wait(*state, 0);
  current() = here;  // Other actors may have run on this thread.
  if (!is_done) throw_unanswered();
  if (state->status() == CallState::kFailed) throw Failure(state->error());
}

}  // namespace troupe::detail
