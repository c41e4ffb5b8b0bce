// WorkerServant's part in the upgrades, exports and restores of durable actors.
#include <fmt/core.h>

#include "core/control/kj_error.h"
#include "runtime/call/actor_cell.h"
#include "runtime/durable/durable_actor.h"
#include "runtime/lane/lane.h"
#include "runtime/process/state_transfer.h"
#include "runtime/process/worker_servant.h"

namespace troupe {

// Promises belong to the control thread, so the lane gets only the request's number.
kj::Promise<Bytes> WorkerServant::ask_durable(ActorId actor, std::uint32_t incarnation,
                                              std::function<void(DurableActor&, Reply)> request) {
  Error absent(ErrorKind::actor_died,
               fmt::format("incarnation {} of actor {} is not running", incarnation, to_string(actor)));
  if (!hosts(actor, incarnation)) return kj_exception(absent);
  auto pair = kj::newPromiseAndFulfiller<Bytes>();
  requests_.emplace(++last_request_, kj::mv(pair.fulfiller));
  Reply reply = [this, number = last_request_](Result<Bytes> result) {
    loop_.post([this, number, result = std::make_shared<Result<Bytes>>(std::move(result))] {
      auto fulfiller = kj::mv(requests_.extract(number).mapped());
      if (*result)
        fulfiller->fulfill(std::move(**result));
      else
        fulfiller->reject(kj_exception(result->error()));
    });
  };
  Lane& lane = *lane_of(actor);
  lane.post_function([&lane, actor, incarnation, absent, request = std::move(request), reply] {
    auto at = lane.actors().find(actor);
    bool is_here = at != lane.actors().end() && at->second->identity().incarnation == incarnation;
    if (is_here && at->second->durable() != nullptr)
      request(*at->second->durable(), reply);
    else
      reply(absent);
  });
  return kj::mv(pair.promise);
}

kj::Promise<void> WorkerServant::hand_over(ActorId actor, std::uint32_t incarnation, bool empties_outbox) {
  auto request = [empties_outbox](DurableActor& durable, const Reply& reply) {
    durable.hand_over(empties_outbox, [reply](const Result<void>& done) {
      reply(done ? Result<Bytes>(Bytes()) : done.error());
    });
  };
  return ask_durable(actor, incarnation, request).ignoreResult();
}

kj::Promise<Bytes> WorkerServant::export_state(ActorId actor, std::uint32_t incarnation) {
  return ask_durable(actor, incarnation,
                     [](DurableActor& durable, Reply reply) { durable.export_state(std::move(reply)); });
}

// The head limits this wait, like the rest of the restore.
kj::Promise<Bytes> WorkerServant::fetch_state_to_restore(ActorId actor, std::uint32_t incarnation) {
  KJ_IF_MAYBE (session, plane_.session()) {
    auto request = session->stateToRestoreRequest();
    request.setActor(actor.value);
    request.setIncarnation(incarnation);
    return request.send().then([](auto&& response) { return read_state(response.getSource()); });
  }
  return loop_.timer().afterDelay(10 * kj::MILLISECONDS).then([this, actor, incarnation] {
    return hosts(actor, incarnation) ? fetch_state_to_restore(actor, incarnation) : Bytes();
  });
}

void WorkerServant::end_trial_when_recorded(ActorId actor, std::uint32_t incarnation) {
  if (!hosts(actor, incarnation)) return;
  plane_.describe(actor, incarnation - 1, [this, actor, incarnation](const Result<ActorNews>& state) {
    if (!state || state->phase != ActorPhase::alive || state->incarnation != incarnation) {
      auto retry = [this, actor, incarnation] { end_trial_when_recorded(actor, incarnation); };
      return loop_.spawn("waiting for the end of an upgrade",
                         loop_.timer().afterDelay(HeadSession::kRetry).then(kj::mv(retry)));
    }
    auto serve = [](DurableActor& durable, const Reply& reply) {
      durable.serve();
      reply(Bytes());
    };
    loop_.spawn("ending an upgrade",
                ask_durable(actor, incarnation, serve).ignoreResult().catch_([](kj::Exception&&) {}));
  });
}

}  // namespace troupe
