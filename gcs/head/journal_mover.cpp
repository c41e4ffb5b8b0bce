#include "gcs/head/journal_mover.h"

#include <fmt/core.h>

#include "core/base/log.h"
#include "core/control/kj_error.h"
#include "gcs/head/head_state.h"

namespace troupe::gcs {

void write_journal_location(wire::JournalOnNode::Builder to, const HeadState& head,
                            const ActorRecord& record) {
  const Durability& journal = *record.settled_spec()->durability;
  to.initOf().setActor(record.spec->actor.value);
  to.getOf().setIncarnation(record.incarnation);
  to.setKey(journal.key);
  to.setSharedDirectory(journal.path.c_str());
  head.access().write_owner(to.initOwner(), record.job);
}

kj::Promise<void> JournalMover::copy_to_store(const JournalMoved& move,
                                              wire::JournalContents::Reader contents) {
  auto prepared = head_.journal_blobs().prepare(move.actor, contents);
  return prepared.then([this, move](std::vector<JournalField>&& fields) {
    return head_.journal_writes().replace(move.actor, std::move(fields),
                                          [this, move] { return head_.core().wants(move); });
  });
}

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
      const std::string why = error_of(failure).message;
      if (std::exchange(moves_.at(actor).failure, why) != why)
        log(Level::warning,
            fmt::format("cannot move the journal of actor {} yet: {}", to_string(actor), why));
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
  std::vector<NodeId> destinations = core.journal_destinations(record);
  const std::size_t choice = moves_.at(actor).attempts++ % (destinations.size() + 1);
  const NodeId to = choice < destinations.size() ? destinations[choice] : NodeId();
  NodeOutbox* source = head_.node(core.node_named(record.home));
  NodeOutbox* target = head_.node(to);
  if (source == nullptr || (to && target == nullptr))
    return kj_exception(Error(ErrorKind::unavailable, "a node is not connected to the head"));

  auto read = source->agent().readJournalRequest();
  auto store = (to ? target : source)->agent().storeJournalRequest();
  auto drop = source->agent().dropJournalRequest();
  for (wire::JournalOnNode::Builder journal : {read.initJournal(), store.initJournal(), drop.initJournal()})
    write_journal_location(journal, head_, record);
  JournalMoved moved{0, actor, record.incarnation, record.home, to ? core.node(to)->info.name : ""};
  return read.send()
      .then([this, moved, store = kj::mv(store)](auto&& response) mutable {
        if (moved.to.empty()) return copy_to_store(moved, response.getContents());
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
        log(Level::info,
            fmt::format("moved the journal of actor {} from node {} to {}", to_string(moved.actor),
                        moved.from, moved.to.empty() ? "the store" : "node " + moved.to));
        return drop.send().ignoreResult();
      });
}

}  // namespace troupe::gcs
