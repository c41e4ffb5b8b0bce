#include "gcs/head/turns.h"

#include <algorithm>
#include <iterator>

#include "core/base/fault_point.h"
#include "core/base/log.h"
#include "core/control/periods.h"
#include "gcs/head/head_state.h"
#include "gcs/head/record_codec.h"
#include "gcs/observer/observer.h"

namespace troupe::gcs {
namespace {

// Slightly longer than a lease (RedisLease::kLife), during which no standby takes over.
constexpr auto kSure = 2 * kj::SECONDS;

FaultPoint write_lost("head.store.lose_request"), write_answer_lost("head.store.lose_reply");
FaultPoint crash_before_write("head.crash.before_write"), crash_after_write("head.crash.after_write");

Error fault(const char* what) { return Error(ErrorKind::unavailable, std::string("a fault point ") + what); }

bool has_stored_journal(const ControlStore& core, ActorId id) {
  const ActorRecord* actor = core.actor(id);
  return actor != nullptr && !actor->is_deleted() && journal_in_store(*actor);
}

}  // namespace

Turns::Turns(HeadState& head, ControlStore& core, Store& store) : head_(head), core_(core), store_(store) {
  core_.begin_turn(turn_);
}

void Turns::begin() {
  for (const auto& [id, actor] : core_.actors()) {
    if (journal_in_store(actor)) journals_.insert(id);
  }
  confirmed_ = head_.timer().now();
  if (head_.options().ownership_check > 0 * kj::SECONDS) head_.background(watch_ownership());
}

void Turns::take(Actions& actions) {
  for (Action& action : actions) {
    if (const auto* persist = std::get_if<Persist>(&action.what)) {
      dirty_.insert({persist->table, persist->id});
    } else if (action.after <= durable_) {
      head_.carry_out(std::move(action));
    } else {
      waiting_replies_ += std::holds_alternative<Reply>(action.what);
      waiting_.push_back(std::move(action));
    }
  }
}

void Turns::write_batch() {
  if (writing_) return;
  // Even a turn without changes writes to the store before its replies and commands are sent, because only
  // the store knows whether another head has taken over.
  if (dirty_.empty() && waiting_.empty()) return;
  writing_ = true;
  std::vector<Key> keys(dirty_.begin(), dirty_.end());
  Batch batch = encode_changes(keys);
  dirty_.clear();
  Turn turn = turn_++;
  core_.begin_turn(turn_);
  crash_before_write.crash(&head_.timer());
  if (write_lost.fires()) {
    written(turn, keys, fault("lost a batch"));
    return;
  }
  store_.write(std::move(batch), [this, alive = head_.weak_from_this(), turn, keys = std::move(keys),
                                  sent = head_.timer().now()](Result<void> result) {
    if (alive.expired() || head_.closed()) return;
    if (result) confirmed_ = std::max(confirmed_, sent);
    if (Observer* observer = head_.observer())
      observer->store_took((head_.timer().now() - sent) / kj::MILLISECONDS, head_.now());
    crash_after_write.crash(&head_.timer());
    if (result && write_answer_lost.fires()) result = fault("lost the store's response");
    written(turn, keys, result);
  });
}

Batch Turns::encode_changes(const std::vector<Key>& keys) {
  Batch batch;
  batch.reserve(keys.size());
  for (const auto& [table, id] : keys) {
    batch.push_back(encode(core_, table, id));
    if (table != Table::actors) continue;
    // A durable actor's journal is deleted with the actor, even if its record was already removed, and
    // when it has moved elsewhere.
    if (has_stored_journal(core_, {id}))
      journals_.insert({id});
    else if (journals_.contains({id}))
      batch.push_back({StoreTable::journals, std::to_string(id) + "/", std::nullopt});
  }
  return batch;
}

void Turns::written(Turn turn, const std::vector<Key>& keys, const Result<void>& result) {
  durable_ = std::max(durable_, turn);
  head_.end().if_fenced(result);
  release(turn, result);
  if (!result) {
    log(Level::warning, "head: " + result.error().describe());
    write_again(keys);
    return;
  }
  for (const auto& [table, id] : keys) {
    // If the record has changed in the meantime, the next batch decides about the journal.
    if (table != Table::actors || dirty_.contains({table, id}) || has_stored_journal(core_, {id})) continue;
    if (journals_.erase({id}) > 0) head_.journal_blobs().release_all_but({id}, {});
  }
  writing_ = false;
  head_.tell_groups();
  head_.schedule();
}

// Executes the actions that waited for this turn.
void Turns::release(Turn turn, const Result<void>& result) {
  std::deque<Action> due;
  std::deque<Action> rest;
  for (Action& action : std::exchange(waiting_, {})) {
    (action.after <= turn || store_.fenced() ? due : rest).push_back(std::move(action));
  }
  waiting_ = std::move(rest);
  std::deque<Action> kept;
  for (Action& action : due) {
    auto* reply = std::get_if<Reply>(&action.what);
    if (reply != nullptr) --waiting_replies_;
    if (result) {
      head_.carry_out(std::move(action));
    } else if (reply != nullptr) {
      // The successor of a replaced head may still apply the change, so "cancelled" would be wrong.
      head_.refuse(std::move(*reply),
                   store_.fenced() ? Error(ErrorKind::unavailable, result.error().message) : result.error());
    } else {
      action.after = turn_;  // The action is required, so it waits for the next durable batch.
      kept.push_back(std::move(action));
    }
  }
  waiting_.insert(waiting_.begin(), std::make_move_iterator(kept.begin()),
                  std::make_move_iterator(kept.end()));
}

void Turns::write_again(const std::vector<Key>& keys) {
  Actions again;
  for (const auto& [table, id] : keys) core_.rewrite(table, id, again);
  for (const Action& action : again) {
    const auto& persist = std::get<Persist>(action.what);
    dirty_.insert({persist.table, persist.id});
  }
  for (const Key& key : keys) dirty_.insert(key);
  if (store_.fenced()) return;
  // `writing_` stays set. The retry follows after a delay, and includes all newer changes.
  head_.background(head_.timer().afterDelay(head_.options().retry).then([this] {
    writing_ = false;
    head_.schedule();
  }));
}

bool Turns::loss_waits(NodeId node) const {
  return std::any_of(waiting_.begin(), waiting_.end(), [node](const Action& action) {
    const auto* gone = std::get_if<NodeGone>(&action.what);
    return gone != nullptr && gone->node == node;
  });
}

bool Turns::sure() const {
  return head_.options().ownership_check == 0 * kj::SECONDS || head_.timer().now() - confirmed_ < kSure;
}

// An idle head must poll the store to detect that it was replaced.
kj::Promise<void> Turns::watch_ownership() {
  return after_period(head_.timer(), head_.options().ownership_check).then([this] {
    if (!writing_) {
      store_.write(
          {}, [this, alive = head_.weak_from_this(), sent = head_.timer().now()](const Result<void>& result) {
            if (alive.expired() || head_.closed()) return;
            if (result) confirmed_ = std::max(confirmed_, sent);
            head_.end().if_fenced(result);
          });
    }
    return watch_ownership();
  });
}

}  // namespace troupe::gcs
