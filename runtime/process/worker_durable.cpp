// WorkerServant's part in the starts, stops, upgrades, exports and restores of durable actors.
#include <fmt/core.h>

#include "core/control/kj_error.h"
#include "core/control/state_transfer.h"
#include "runtime/call/actor_cell.h"
#include "runtime/durable/durable_actor.h"
#include "runtime/lane/lane.h"
#include "runtime/process/worker_servant.h"

namespace troupe {
namespace {

DurableActor::Done reply_when_done(const std::function<void(Result<Bytes>)>& reply) {
  return [reply](const Result<void>& done) { reply(done ? Result<Bytes>(Bytes()) : done.error()); };
}

}  // namespace

void WorkerServant::open_journals(const std::shared_ptr<Making>& making, bool has_served) {
  const ActorIdentity& who = making->identity;
  const Recovery recovery = making->recovery.value_or(Recovery());
  Hosted& hosted = hosted_.at(who.id);
  hosted.journal = std::make_shared<Durability>(*making->plan);
  if (recovery.previous_journal)
    hosted.previous_journal = std::make_shared<Durability>(*recovery.previous_journal);
  JournalOwner owner{who.id.value, making->plan->key, who.incarnation, has_served, recovery.restores};
  opening_.insert({who.id, who.incarnation});
  auto open = [this, making](Result<OpenedJournal> opened) {
    const ActorIdentity& who = making->identity;
    bool wanted = opening_.erase({who.id, who.incarnation}) > 0;
    if (!wanted) {
      if (opened) opened->journal->close();
    } else if (!opened) {
      report_failed(who.id, who.incarnation, opened.error());
    } else {
      making->journal = std::move(*opened);
      make(making);
    }
  };
  if (recovery.restores) {
    auto fetched = [this, making, owner, open](Bytes&& state) {
      making->restored = std::move(state);
      journals_.open(*making->plan, owner, open);
    };
    auto failed = [open](kj::Exception&& failure) { open(error_of(failure)); };
    return loop_.spawn("fetching a state to restore",
                       fetch_state_to_restore(who.id, who.incarnation).then(kj::mv(fetched), kj::mv(failed)));
  }
  if (!recovery.previous_journal) return journals_.open(*making->plan, owner, open);
  journals_.open(*recovery.previous_journal, owner,
                 [this, making, owner, open](Result<OpenedJournal> previous) {
                   if (!previous) return open(std::move(previous));
                   JournalOwner next_owner{owner.actor, owner.key, owner.incarnation, false, true};
                   journals_.open(*making->plan, next_owner,
                                  [making, open, previous](const Result<OpenedJournal>& next) {
                                    if (next) making->next_journal = next->journal;
                                    open(next ? previous : next);
                                  });
                 });
}

kj::Promise<void> WorkerServant::stop(ActorId actor, std::uint32_t incarnation) {
  constexpr auto kHeadTimeout = 100 * kj::MILLISECONDS;
  if (!hosts(actor, incarnation) || !hosted_.at(actor).journal || opening_.contains({actor, incarnation})) {
    destroy(actor, incarnation);
    return kj::READY_NOW;
  }
  auto stop_serving = [](DurableActor& durable, const Reply& reply) {
    durable.stop_serving();
    reply(Bytes());
  };
  loop_.spawn("stopping an actor",
              ask_durable(actor, incarnation, stop_serving).ignoreResult().catch_([](kj::Exception&&) {}));
  // The snapshot is useless if the state has been deleted, and a journal in the store needs the head.
  auto [is_kept, fulfiller] = kj::newPromiseAndFulfiller<bool>();
  auto answer = std::make_shared<kj::Own<kj::PromiseFulfiller<bool>>>(kj::mv(fulfiller));
  bool is_in_files = hosted_.at(actor).journal->place != Durability::Place::store;
  plane_.describe(actor, std::nullopt, [answer, is_in_files](const Result<ActorNews>& state) {
    (*answer)->fulfill(state ? state->phase != ActorPhase::dead || state->is_stopped : is_in_files);
  });
  return is_kept
      .exclusiveJoin(loop_.timer().afterDelay(kHeadTimeout).then([is_in_files] { return is_in_files; }))
      .then([this, actor, incarnation](bool saves) {
        return saves ? save_before_stop(actor, incarnation) : kj::Promise<void>(kj::READY_NOW);
        // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): the promise owns the allocation.
      })
      .catch_([](kj::Exception&&) {})  // The journal still has everything.
      .then([this, actor, incarnation] { destroy(actor, incarnation); });
}

// Both limits together stay below the time after which the node kills the process.
kj::Promise<void> WorkerServant::save_before_stop(ActorId actor, std::uint32_t incarnation) {
  constexpr auto kMethodTimeout = 250 * kj::MILLISECONDS;
  constexpr auto kSaveTimeout = 3500 * kj::MILLISECONDS;
  auto is_saving = std::make_shared<std::atomic<bool>>(false);
  auto saved = ask_durable(actor, incarnation, [is_saving](DurableActor& durable, const Reply& reply) {
    durable.stop_serving();  // Its constructor may have finished only now.
    durable.prepare_to_stop([is_saving] { *is_saving = true; }, reply_when_done(reply));
  });
  auto limit = loop_.timer().afterDelay(kMethodTimeout).then([this, is_saving, kSaveTimeout] {
    return *is_saving ? loop_.timer().afterDelay(kSaveTimeout) : kj::Promise<void>(kj::READY_NOW);
  });
  return saved.ignoreResult().exclusiveJoin(kj::mv(limit));
}

kj::Promise<void> WorkerServant::settle_kept_messages(ActorId actor, std::uint32_t incarnation,
                                                      bool discards) {
  auto request = [discards](DurableActor& durable, const Reply& reply) {
    durable.settle_kept_messages(discards, reply_when_done(reply));
  };
  return ask_durable(actor, incarnation, request).ignoreResult();
}

// Promises belong to the control thread, so the lane gets only the request's number.
kj::Promise<Bytes> WorkerServant::ask_durable(ActorId actor, std::uint32_t incarnation,
                                              std::function<void(DurableActor&, Reply)> request) {
  Error absent(ErrorKind::actor_died,
               fmt::format("incarnation {} of actor {} is not running", incarnation, to_string(actor)));
  if (!hosts(actor, incarnation)) return kj_exception(absent);
  auto pair = kj::newPromiseAndFulfiller<Bytes>();
  requests_.emplace(++last_request_, kj::mv(pair.fulfiller));
  Reply reply = [this, number = last_request_](Result<Bytes> result) {
    loop_.post([this, number, result = std::move(result)]() mutable {
      auto fulfiller = kj::mv(requests_.extract(number).mapped());
      if (result)
        fulfiller->fulfill(std::move(*result));
      else
        fulfiller->reject(kj_exception(result.error()));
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

kj::Promise<void> WorkerServant::hand_over(ActorId actor, std::uint32_t incarnation) {
  auto request = [](DurableActor& durable, const Reply& reply) { durable.hand_over(reply_when_done(reply)); };
  return ask_durable(actor, incarnation, request).ignoreResult();
}

kj::Promise<void> WorkerServant::pause(ActorId actor, std::uint32_t incarnation, kj::Promise<void> until) {
  auto resumed = until.catch_([](kj::Exception&&) {}).then([this, actor, incarnation] {
    auto resume = [](DurableActor& durable, const Reply& reply) {
      durable.resume();
      reply(Bytes());
    };
    return ask_durable(actor, incarnation, resume).ignoreResult();
  });
  loop_.spawn("ending a pause", resumed.catch_([](kj::Exception&&) {}));
  auto request = [](DurableActor& durable, const Reply& reply) { durable.pause(reply_when_done(reply)); };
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

kj::Promise<void> WorkerServant::commit_restore(ActorId actor, std::uint32_t incarnation) {
  KJ_IF_MAYBE (session, plane_.session()) {
    auto request = session->mayRestoreRequest();
    request.initOf().setActor(actor.value);
    request.getOf().setIncarnation(incarnation);
    return request.send().ignoreResult().then([this, actor, incarnation] {
      auto commit = [](DurableActor& durable, const Reply& reply) {
        durable.commit_restore(reply_when_done(reply));
      };
      return ask_durable(actor, incarnation, commit).ignoreResult();
    });
  }
  return kj_exception(Error(ErrorKind::unavailable, "the head is unavailable"));
}

void WorkerServant::report_recovery(ActorId actor, std::uint32_t incarnation, std::uint16_t lane,
                                    const Recovery& recovery) {
  auto report = [this, actor, incarnation, lane, is_trial = recovery.is_trial] {
    report_alive(actor, incarnation, lane);
    if (is_trial) end_trial_when_recorded(actor, incarnation);
  };
  if (!recovery.restores) return report();
  auto fail = [this, actor, incarnation](kj::Exception&& failure) {
    lose(actor, incarnation, error_of(failure));
  };
  loop_.spawn("restoring a state", commit_restore(actor, incarnation).then(kj::mv(report), kj::mv(fail)));
}

void WorkerServant::end_trial_when_recorded(ActorId actor, std::uint32_t incarnation) {
  if (!hosts(actor, incarnation)) return;
  plane_.describe(actor, incarnation - 1, [this, actor, incarnation](const Result<ActorNews>& state) {
    if (!state || state->phase != ActorPhase::alive || state->incarnation != incarnation) {
      auto retry = [this, actor, incarnation] { end_trial_when_recorded(actor, incarnation); };
      return loop_.spawn("waiting for the end of an upgrade",
                         loop_.timer().afterDelay(HeadSession::kRetry).then(kj::mv(retry)));
    }
    if (hosts(actor, incarnation) && hosted_.at(actor).previous_journal)
      journals_.remove(*hosted_.at(actor).previous_journal, actor);
    auto serve = [](DurableActor& durable, const Reply& reply) {
      durable.serve();
      reply(Bytes());
    };
    loop_.spawn("ending an upgrade",
                ask_durable(actor, incarnation, serve).ignoreResult().catch_([](kj::Exception&&) {}));
  });
}

}  // namespace troupe
