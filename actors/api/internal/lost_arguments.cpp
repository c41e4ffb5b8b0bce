#include "actors/api/internal/lost_arguments.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "actors/api/internal/one_shot_timer.h"
#include "troupe/detail/call_turn.h"
#include "troupe/handle.h"

namespace troupe::detail {
namespace {

struct DelayedCall {
  std::shared_ptr<ActorRef> actor;
  std::vector<std::pair<ObjectOrigin::Handle, std::shared_ptr<ObjectOrigin>>> encoded_objects;
  std::unique_ptr<QueuedCall> call;
  std::optional<CallTurn> turn;

  // Requires the lane's lock.
  void send(Lane& lane) {
    for (Ref<Attachment>& attachment : *call->attachments) {
      for (const auto& [encoded, origin] : encoded_objects) {
        if (attachment.get() == encoded.get()) attachment = Ref<Attachment>::share(origin->current().get());
      }
    }
    if (call->state) lane.forget_deadline(*call->state);
    lane.routes().submit_encoded(actor->route(lane), std::move(call));
    turn.reset();
  }
};

}  // namespace

ObjectOrigin::Sources origins_in(CallSource& arguments) {
  OriginCollector collector;
  Writer survey = Writer::survey();
  arguments.encode(survey);
  return std::move(collector.origins);
}

bool any_is_lost(const ObjectOrigin::Sources& origins) {
  return std::any_of(origins.begin(), origins.end(),
                     [](const auto& origin) { return origin->current()->lost() != nullptr; });
}

void send_after_recomputing(Lane& lane, const std::shared_ptr<ActorRef>& actor,
                            const ObjectOrigin::Sources& origins,
                            const std::function<std::unique_ptr<QueuedCall>()>& encode) {
  auto delayed = std::make_shared<DelayedCall>();
  delayed->actor = actor;
  for (const auto& origin : origins) delayed->encoded_objects.emplace_back(origin->current(), origin);
  delayed->call = encode();
  Ref<FutureState<void>> turn;  // It is null if the turn has already begun.
  if (const CallTurn* current_turn = CallTurn::in_use(actor))
    delayed->turn.emplace(*current_turn);
  else
    turn = delayed->turn.emplace(actor).future().release();
  if (const QueuedCall& call = *delayed->call; call.state && call.request.deadline != 0) {
    run_on(lane, [&lane, state = call.state, deadline = call.request.deadline] {
      if (!state->done()) lane.set_deadline(*state, deadline);
    });
  }
  auto send = [&lane, delayed, turn](const Result<void>&) {
    if (!turn) return lane.post_function([&lane, delayed] { delayed->send(lane); });
    when_done(turn, Runs::during_methods, [&lane, delayed](const CallState&) { delayed->send(lane); });
  };
  // A posted task is not a call of this caller, so the recomputation can reach the same actor unheld.
  lane.post_function([origins, send] { ObjectOrigin::recompute_lost(origins, send); });
}

}  // namespace troupe::detail
