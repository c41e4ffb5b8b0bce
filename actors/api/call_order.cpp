#include "actors/api/call_order.h"

#include <fmt/core.h>

#include <atomic>

#include "actors/api/internal/one_shot_timer.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/invocation.h"
#include "runtime/process/process.h"
#include "troupe/detail/function_list.h"
#include "troupe/handle.h"

namespace troupe::detail {
namespace {

constexpr std::int64_t kWarnAfterSeconds = 30;

constinit thread_local const CallTurn* turn_in_use = nullptr;

// A held call would wait forever if the earlier call's argument depended on it, so the reason is logged.
void warn_if_still_held(Lane& lane, Route& route, CallState& state) {
  if (std::exchange(route.has_held_warning, true)) return;
  auto warn = [&lane, actor = route.actor, state = Ref<CallState>::share(&state)] {
    Route* same = lane.routes().find(actor);
    if (state->done() || state->in_flight.call != 0) {
      if (same != nullptr) same->has_held_warning = false;
      return;
    }
    log(Level::warning,
        fmt::format("a call to actor {} has waited {} s behind an earlier call whose future argument "
                    "is not ready; calls from one thread to one actor run in order",
                    to_string(actor), kWarnAfterSeconds));
  };
  start_timer(lane, steady_ns() + kWarnAfterSeconds * 1'000'000'000, std::move(warn), Runs::during_methods);
}

}  // namespace

CallerId current_caller(bool was_on_lane) {
  const Current& now = current();
  if (now.result != nullptr) return {reinterpret_cast<std::uintptr_t>(now.result), ~std::uint64_t{0}};
  if (was_on_lane && (now.cell == nullptr || now.cell->in_get)) return {};
  if (now.cell == nullptr) {
    static std::atomic<std::uint64_t> threads{0};
    static thread_local const std::uint64_t thread = ++threads;
    return {0, thread};
  }
  // The functions in one worker are independent callers.
  bool is_function = now.call != nullptr && &now.cell->table() == &function_table();
  return {now.cell->identity().id.value, is_function ? now.call->turn : 0};
}

void send_in_order(Lane& lane, Route& route, const CallerId& caller, std::unique_ptr<QueuedCall> call) {
  if (!is_held(route, caller)) return lane.routes().submit_encoded(route, std::move(call));
  if (call->state) {
    if (call->request.deadline != 0) lane.set_deadline(*call->state, call->request.deadline);
    warn_if_still_held(lane, route, *call->state);
  }
  route.held->add(caller, lane.next_call_number(), std::move(call));
}

struct CallTurn::State {
  State(Lane& on, std::shared_ptr<ActorRef> callee, CallerId by, std::shared_ptr<CallSlot> reserved)
      : lane(on), actor(std::move(callee)), caller(by), slot(std::move(reserved)) {}
  ~State();
  State(const State&) = delete;

  Lane& lane;
  std::shared_ptr<ActorRef> actor;
  CallerId caller;
  std::shared_ptr<CallSlot> slot;
};

CallTurn::CallTurn(const std::shared_ptr<ActorRef>& actor, bool is_ordered) {
  if (!actor) throw_failure(Error(ErrorKind::invalid_argument, "cannot call a method on an empty handle"));
  Lane& lane = calling_lane();
  auto turn = Ref<FutureState<void>>::adopt(new FutureState<void>(lane));
  turn->value.emplace();
  auto slot = std::make_shared<CallSlot>(
      CallSlot{Ref<CallState>::share(turn.get()), Ref<CallState>::share(current().result)});
  CallerId caller = is_ordered ? current_caller(Lane::current() != nullptr)
                               : CallerId{reinterpret_cast<std::uintptr_t>(slot.get()), ~std::uint64_t{0}};
  state_ = std::make_shared<State>(lane, actor, caller, std::move(slot));
  run_on(lane, [state = state_] {
    Route& route = state->actor->route(state->lane);
    if (!route.held) route.held = std::make_unique<HeldCalls>();
    route.held->reserve(state->caller, state->lane.next_call_number(), state->slot);
  });
}

CallTurn::CallTurn(const CallTurn& other) = default;
CallTurn::~CallTurn() = default;

CallTurn::State::~State() {
  if (!Process::running()) return;
  run_on(lane, [&lane = lane, actor = actor, caller = caller, slot = slot] {
    slot->is_released = true;
    Route& route = actor->route(lane);
    while (route.held) {
      std::unique_ptr<QueuedCall> call = route.held->take_next(caller);
      if (route.held->empty()) route.held = nullptr;
      if (!call) break;
      if (call->state) lane.forget_deadline(*call->state);
      lane.routes().submit_encoded(route, std::move(call));
    }
    if (!route.waiting.empty()) lane.hurry();
  });
}

CallTurn::Use::Use(const CallTurn& turn) : before_(std::exchange(turn_in_use, &turn)) {}
CallTurn::Use::~Use() { turn_in_use = before_; }

const CallTurn* CallTurn::in_use(const std::shared_ptr<ActorRef>& actor) {
  return turn_in_use != nullptr && turn_in_use->state_->actor->id() == actor->id() ? turn_in_use : nullptr;
}

Future<void> CallTurn::future() const {
  return Future<void>(
      Ref<FutureState<void>>::share(static_cast<FutureState<void>*>(state_->slot->turn.get())));
}

}  // namespace troupe::detail
