#include "gcs/head/journal_mover.h"

#include <fmt/core.h>

#include "core/base/log.h"
#include "core/control/kj_error.h"
#include "gcs/head/head_state.h"

namespace troupe::gcs {

void JournalMover::add(ActorId actor) {
  if (!moves_.try_emplace(actor).second) return;
  queue_.push_back(actor);
  head_.background(kj::evalLater([this] { start_moves(); }));
}

std::string JournalMover::last_failure(ActorId actor) const {
  auto found = moves_.find(actor);
  return found != moves_.end() ? found->second.failure : "";
}

void JournalMover::start_moves() {
  constexpr auto kAttemptTimeout = 10 * kj::MINUTES;
  for (; running_ < kMaxConcurrentMoves && !queue_.empty() && !head_.closed(); queue_.pop_front()) {
    ActorId actor = queue_.front();
    ++running_;
    auto failed = [this, actor](kj::Exception&& failure) {
      moves_.at(actor).failure = error_of(failure).message;
    };
    head_.background(
        head_.timer()
            .timeoutAfter(kAttemptTimeout, kj::evalLater([this, actor] { return attempt(actor); }))
            .catch_(kj::mv(failed))
            .then([this, actor] { finish_attempt(actor); }));
  }
}

void JournalMover::finish_attempt(ActorId actor) {
  constexpr auto kPause = 500 * kj::MILLISECONDS;
  --running_;
  if (head_.core().wants(MoveJournal{actor})) {
    head_.background(head_.timer().afterDelay(kPause).then([this, actor] {
      queue_.push_back(actor);
      start_moves();
    }));
  } else {
    moves_.erase(actor);
  }
  start_moves();
}

kj::Promise<void> JournalMover::attempt(ActorId actor) {
  const ControlStore& core = head_.core();
  if (!core.wants(MoveJournal{actor})) return kj::READY_NOW;
  const ActorRecord& record = *core.actor(actor);
  auto destinations = core.journal_destinations(record);
  if (!destinations) return kj_exception(destinations.error());
  NodeId to = (*destinations)[moves_.at(actor).attempts++ % destinations->size()];
  NodeOutbox* source = head_.node(core.node_named(record.home));
  NodeOutbox* target = head_.node(to);
  if (source == nullptr || target == nullptr)
    return kj_exception(Error(ErrorKind::unavailable, "a node is not connected to the head"));

  auto read = source->agent().readJournalRequest();
  auto store = target->agent().storeJournalRequest();
  auto drop = source->agent().dropJournalRequest();
  for (wire::JournalOnNode::Builder journal : {read.initJournal(), store.initJournal(), drop.initJournal()}) {
    journal.initOf().setActor(actor.value);
    journal.getOf().setIncarnation(record.incarnation);
    journal.setKey(record.settled_spec()->durability->key);
    head_.access().write_owner(journal.initOwner(), record.job);
  }
  JournalMoved moved{0, actor, record.incarnation, record.home, core.node(to)->info.name};
  return read.send()
      .then([store = kj::mv(store)](auto&& response) mutable {
        store.setContents(response.getContents());
        return store.send().ignoreResult();
      })
      .then([this, moved]() mutable {
        return head_.ask([&](RequestId request) {
          moved.request = request;
          return moved;
        });
      })
      .then([moved, drop = kj::mv(drop)](kj::Own<Answer>&&) mutable {
        log(Level::info, fmt::format("moved the journal of actor {} from node {} to node {}",
                                     to_string(moved.actor), moved.from, moved.to));
        return drop.send().ignoreResult();
      });
}

}  // namespace troupe::gcs
