#include "gcs/head/head_state.h"

#include <fmt/core.h>

#include <algorithm>
#include <random>

#include "core/base/log.h"
#include "core/blobs/blob_servant.h"
#include "core/control/kj_error.h"
#include "core/control/periods.h"
#include "gcs/head/hand_over.h"
#include "gcs/head/job_migration.h"
#include "gcs/head/node_files.h"
#include "gcs/head/record_codec.h"
#include "gcs/head/task_orders.h"
#include "gcs/observer/observer.h"

namespace troupe::gcs {

HeadState::HeadState(kj::Timer& timer, Store& store, HeadServer::Options options)
    : timer_(timer),
      store_(store),
      options_(std::move(options)),
      core_(options_.core),
      asks_(*this),
      turns_(*this, core_, store_),
      peers_(*this),
      groups_(*this),
      end_(*this),
      tasks_(*this) {
  started_ = now();
  if (options_.fleet) fleet_ = std::make_unique<Fleet>(*this, *options_.fleet);
  if (!options_.log_archive.empty()) node_files_ = std::make_shared<NodeFiles>(*this, options_.log_archive);
  std::random_device random;
  if (options_.number == 0) options_.number = std::uint64_t{random()} << 32 | random() | 1;
}

kj::Promise<void> HeadState::start() {
  auto pair = kj::newPromiseAndFulfiller<void>();
  auto done = std::make_shared<kj::Own<kj::PromiseFulfiller<void>>>(kj::mv(pair.fulfiller));
  store_.load([this, alive = weak_from_this(), done](Result<Tables> loaded) {
    if (!alive.expired() && !closed_) restore(std::move(loaded), **done);
  });
  return pair.promise.then([this] { return migrate_jobs(*this); });
}

void HeadState::restore(Result<Tables> loaded, kj::PromiseFulfiller<void>& done) {
  if (!loaded) {
    done.reject(kj_exception(loaded.error()));
    return;
  }
  Batch repairs;
  cluster_id_ =
      take_cluster_id(*loaded, fmt::format("{:016x}", number()), options_.earlier_cluster_id, repairs);
  Snapshot snapshot = options_.keeps == KeptState::durable_actors ? decode_durable_actors(*loaded, repairs)
                                                                  : decode(*loaded, repairs);
  access_.restore((*loaded)[static_cast<std::size_t>(StoreTable::users)], repairs);
  damage_.unreadable(repairs, (*loaded)[static_cast<std::size_t>(StoreTable::quarantine)]);
  Actions out;
  damage_.dangling(core_.restore(std::move(snapshot), now(), out), *loaded, repairs);
  damage_.write_to_log();
  // If this fails, the next head finds the same.
  if (!repairs.empty()) store_.write(std::move(repairs), [](Result<void>) {});
  if (!options_.events.empty()) {
    observer_ =
        std::make_shared<Observer>(core_, options_.events, now(), options_.webhook, options_.kept_events);
    tasks_.add(tick_observer());
  }
  take(out);
  store_.on_older([this, alive = weak_from_this()]() -> std::optional<Batch> {
    if (alive.expired() || closed_) return std::nullopt;
    Batch all = encode_all(core_);
    access_.append_records(all);
    all.push_back(encode_cluster_id(cluster_id_));
    return all;
  });
  tasks_.add(peers_.watch_nodes());
  if (options_.deadlock_timeout) tasks_.add(deadlocks_.run());
  turns_.begin();
  journal_blobs_.begin();
  done.fulfill();
}

void HeadState::close() {
  closed_ = true;
  peers_.forget_all();
  asks_.forget_all();
  restores_.clear();
}

void HeadState::taskFailed(kj::Exception&& failure) {
  if (failure.getType() == kj::Exception::Type::DISCONNECTED) return;  // deaths are told by the servers' ends
  log(Level::warning, std::string("head: ") + failure.getDescription().cStr());
}

void HeadState::apply(Event event) {
  if (closed_) return;
  Actions out;
  if (const auto* alive = std::get_if<ActorAlive>(&event); alive != nullptr && observer_)
    observer_->alive(alive->actor, now());
  core_.apply(std::move(event), now(), out);
  std::vector<IncarnationOver> ended = core_.take_over();
  if (observer_) observer_->applied(out, ended, now());
  take(out);
  // Where another head may have taken over, a node that leaves this one may live on with that.
  for (IncarnationOver& over : ended) unsure_.push_back(std::move(over));
  if (sure()) tell_groups();
}

void HeadState::tell_groups() {
  for (const IncarnationOver& over : std::exchange(unsure_, {})) groups_.over(over);
}

void HeadState::apply_later(Event event) {
  if (closed_) return;
  later_.push_back(std::move(event));
  schedule();
}

void HeadState::take(Actions& actions) {
  turns_.take(actions);
  arm_tick();
  schedule();
}

void HeadState::carry_out(Action action) {
  if (auto* place = std::get_if<PlaceActor>(&action.what)) {
    // What ended while its record was being written must not be started any more.
    if (!core_.wants(*place)) return;
    if (NodeOutbox* peer = peers_.command(place->node)) peer->place(std::move(*place));
  } else if (auto* start = std::get_if<StartJob>(&action.what)) {
    const JobRecord* job = core_.job(start->job);
    NodeOutbox* peer = peers_.command(start->node);
    if (peer != nullptr && job != nullptr) peer->start_job(job->info);
  } else if (auto* check = std::get_if<CheckProgram>(&action.what)) {
    if (NodeOutbox* peer = peers_.command(check->node)) peer->check_program(*check);
  } else if (auto* destroy = std::get_if<Destroy>(&action.what)) {
    if (NodeOutbox* peer = peers_.command(destroy->node)) peer->destroy(*destroy);
  } else if (auto* end = std::get_if<EndJob>(&action.what)) {
    if (NodeOutbox* peer = peers_.command(end->node)) peer->end_job(end->job, end->order);
  } else if (auto* gone = std::get_if<NodeGone>(&action.what)) {
    peers_.notify_node_lost(gone->node);
  } else if (auto* shutdown = std::get_if<ShutdownNode>(&action.what)) {
    peers_.shut_down(shutdown->node, shutdown->reason);
  } else if (auto* warning = std::get_if<Warn>(&action.what)) {
    if (ClientOutbox* peer = peers_.client(warning->process))
      peer->warn(*warning);
    else
      apply_later(Ready{warning->process});
  } else if (auto* hand_over = std::get_if<HandOver>(&action.what)) {
    background(request_hand_over(*this, *hand_over));
  } else if (auto* move = std::get_if<MoveJournal>(&action.what)) {
    journal_mover_.add(move->actor);
  } else if (auto* notify = std::get_if<Notify>(&action.what)) {
    peers_.notify(notify->session, std::move(notify->state));
  } else if (auto* run = std::get_if<RunTask>(&action.what)) {
    send_order(*this, *run);
  } else if (auto* stop = std::get_if<StopTask>(&action.what)) {
    send_order(*this, *stop);
  } else if (auto* limit = std::get_if<LimitTask>(&action.what)) {
    send_order(*this, *limit);
  } else if (auto* upload = std::get_if<DropUpload>(&action.what)) {
    wire::BlobStore::Client blobs = kj::heap<BlobServant>(upload->owner);
    auto request = blobs.dropRequest();
    request.setName(upload->name.c_str());
    background(request.send().ignoreResult().attach(kj::mv(blobs)));
  } else if (auto* reply = std::get_if<Reply>(&action.what)) {
    asks_.answer(reply->request, std::move(reply->answer));
  }
}

ProgramFiles& HeadState::program_files(JobId job) {
  const std::string* known = core_.owner_of(job);
  std::string owner = known != nullptr ? *known : "";
  return program_files_.try_emplace(owner, *this, owner).first->second;
}

void HeadState::require_durable_state() const {
  if (const std::string& why = options().durable_refusal; !why.empty()) {
    kj::throwFatalException(kj_exception(
        Error(ErrorKind::infeasible, "this temporary cluster has no durable state, because " + why)));
  }
}

void HeadState::refuse_if_overloaded() const {
  if (closed_)
    kj::throwFatalException(kj_exception(Error(ErrorKind::unavailable, "the head is shutting down")));
  if (store_.fenced()) kj::throwFatalException(replaced_head(store_));
  if (turns_.waiting_replies() < options_.most_waiting) return;
  kj::throwFatalException(kj_exception(
      Error(ErrorKind::overloaded,
            fmt::format("too many requests are waiting for the store, which is {}", store_.state()))));
}

void HeadState::schedule() {
  if (scheduled_ || closed_) return;
  scheduled_ = true;
  tasks_.add(kj::evalLast([this, alive = weak_from_this()] {
    if (!alive.expired()) end_turn();
  }));
}

void HeadState::end_turn() {
  scheduled_ = false;
  if (closed_) return;
  for (Event& event : std::exchange(later_, {})) apply(std::move(event));
  peers_.flush();
  turns_.write_batch();
}

kj::Promise<void> HeadState::tick_observer() {
  return after_period(timer_, 1 * kj::SECONDS).then([this] {
    observer_->tick(now());
    return tick_observer();
  });
}

void HeadState::arm_tick() {
  std::optional<Time> at = core_.wake_at();
  if (!at || (tick_at_ != 0 && tick_at_ <= *at)) return;
  tick_at_ = *at;
  Time wait = std::max<Time>(*at - now(), 0);
  tasks_.add(timer_.afterDelay(wait * kj::MILLISECONDS).then([this, at = *at] {
    if (tick_at_ == at) tick_at_ = 0;
    apply(Tick{});
  }));
}

}  // namespace troupe::gcs
