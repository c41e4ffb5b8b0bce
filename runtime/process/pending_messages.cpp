#include "runtime/process/pending_messages.h"

#include "core/control/background.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/route.h"
#include "runtime/durable/durable_actor.h"
#include "runtime/lane/lane.h"

namespace troupe {

PendingMessages pending_messages_of(Lane& lane, std::uint64_t end) {
  PendingMessages pending;
  for (ActorId receiver : lane.routes().untold(end)) pending.unsent.insert(receiver);
  for (ActorId receiver : lane.routes().unconfirmed(end)) pending.unconfirmed.insert(receiver);
  for (const auto& [id, cell] : lane.actors()) {
    if (cell->durable() == nullptr) continue;
    for (ActorId receiver : cell->durable()->outbox().blocked_receivers()) pending.unsent.insert(receiver);
  }
  return pending;
}

std::size_t hand_over_calls(Lane& lane, std::uint64_t end, const std::function<bool(ActorId)>& is_ignored,
                            PendingMessages& pending) {
  pending.drop_receivers_if(is_ignored);
  std::size_t left = 0;
  for (ActorId actor : lane.routes().actors()) {
    if (is_ignored(actor)) continue;
    RouteTable::Handover handover = lane.routes().hand_over(actor, end);
    if (handover.has_unsent) pending.unsent.insert(actor);
    if (handover.has_unconfirmed) pending.unconfirmed.insert(actor);
    if (pending.unsent.contains(actor) || pending.unconfirmed.contains(actor)) left += handover.left;
  }
  return left;
}

kj::Promise<PendingMessages> MessageInspector::report() {
  constexpr auto kLaneTimeout = 500 * kj::MILLISECONDS;
  auto all = std::make_shared<PendingMessages>();
  kj::Vector<kj::Promise<void>> asked;
  for (const std::unique_ptr<Lane>& lane : lanes_) {
    if (!lane->started() || !lane->routes().has_had_routes()) continue;
    auto [answer, task] = cross_thread_task<PendingMessages>([&lane = *lane, ends = ends_] {
      std::uint64_t& end = (*ends)[static_cast<std::size_t>(lane.index())];
      if (end == 0) end = lane.next_call_number();
      PendingMessages pending = pending_messages_of(lane, end);
      hand_over_calls(
          lane, end, [](ActorId) { return false; }, pending);  // The head knows which ones matter.
      return pending;
    });
    lane->post_function(std::move(task));
    // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): the promise owns the allocation.
    asked.add(answer.then([all](const PendingMessages& pending) { all->add(pending); }));
  }
  auto answered = kj::joinPromises(asked.releaseAsArray()).exclusiveJoin(timer_.afterDelay(kLaneTimeout));
  return answered.then([all] { return std::move(*all); });
}

}  // namespace troupe
