#include "runtime/process/pending_messages.h"

#include "core/control/background.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/route.h"
#include "runtime/durable/durable_actor.h"
#include "runtime/lane/lane.h"

namespace troupe {

PendingMessages hand_over_calls(Lane& lane, const std::function<bool(ActorId)>& is_ignored) {
  PendingMessages pending = lane.routes().hand_over(is_ignored);
  for (const auto& [id, cell] : lane.actors()) {
    if (cell->durable() != nullptr)
      pending.unsent.insert_range(cell->durable()->outbox().blocked_receivers());
  }
  pending.drop_receivers_if(std::cref(is_ignored));
  return pending;
}

kj::Promise<PendingMessages> hand_over_lanes(kj::Timer& timer,
                                             const std::vector<std::unique_ptr<Lane>>& lanes) {
  constexpr auto kLaneTimeout = 500 * kj::MILLISECONDS;
  auto all = std::make_shared<PendingMessages>();
  kj::Vector<kj::Promise<void>> asked;
  for (const std::unique_ptr<Lane>& lane : lanes) {
    if (!lane->started() || !lane->routes().has_had_routes()) continue;
    // Only the head knows which receivers end with the program.
    auto [answer, task] = cross_thread_task<PendingMessages>(
        [&lane = *lane] { return hand_over_calls(lane, [](ActorId) { return false; }); });
    lane->post_function(std::move(task));
    // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): the promise owns the allocation.
    asked.add(answer.then([all](const PendingMessages& pending) { all->add(pending); }));
  }
  auto answered = kj::joinPromises(asked.releaseAsArray()).exclusiveJoin(timer.afterDelay(kLaneTimeout));
  return answered.then([all] { return std::move(*all); });
}

}  // namespace troupe
