#include "gcs/head/hand_over.h"

#include "core/control/kj_error.h"
#include "gcs/head/head_state.h"

namespace troupe::gcs {

kj::Promise<void> request_hand_over(HeadState& head, HandOver hand_over) {
  if (head.closed() || !head.core().wants(hand_over)) return kj::READY_NOW;
  auto retry = [&head, hand_over] {
    return head.timer().afterDelay(50 * kj::MILLISECONDS).then([&head, hand_over] {
      return request_hand_over(head, hand_over);
    });
  };
  auto finish = [&head, hand_over](Cause failure) -> kj::Promise<void> {
    head.apply_later(HandedOver{hand_over.actor, hand_over.incarnation, std::move(failure)});
    return kj::READY_NOW;
  };
  ClientOutbox* worker = head.client(hand_over.process);
  if (worker == nullptr) return retry();
  auto request = worker->client().handOverRequest();
  request.initOf().setActor(hand_over.actor.value);
  request.getOf().setIncarnation(hand_over.incarnation);
  return request.send().ignoreResult().then(
      [finish] { return finish(nullptr); },
      [retry, finish](kj::Exception&& failure) -> kj::Promise<void> {
        // The stored program of a detached actor may be too old to take a snapshot, but it has a journal.
        if (failure.getType() == kj::Exception::Type::UNIMPLEMENTED) return finish(nullptr);
        Error why = error_of(failure);
        if (connection_lost(failure) || why.kind == ErrorKind::actor_died) return retry();
        return finish(std::make_shared<Error>(std::move(why)));
      });
}

}  // namespace troupe::gcs
