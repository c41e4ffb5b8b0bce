#include "runtime/process/worker_servant.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdio>
#include <iostream>

#include "core/control/kj_error.h"
#include "core/control/recovery_wire.h"
#include "core/os/process.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/peer.h"
#include "runtime/call/route.h"
#include "runtime/durable/durable_actor.h"
#include "runtime/group/nccl_path.h"
#include "runtime/lane/lane.h"
#include "runtime/process/supervisor.h"
#include "runtime/process/wire_types.h"
#include "runtime/waits/declared_waits.h"
#include "runtime/worker/actor_variables.h"
#include "runtime/worker/own_actor.h"

namespace troupe {
namespace {

// An actor's end, on its lane: told to it at once, and carried out in a turn of its own.
class Ending final : public Runnable {
 public:
  Ending(ActorId actor, std::uint32_t incarnation, std::shared_ptr<GracefulShutdown::Part> part)
      : actor_(actor), incarnation_(incarnation), part_(part) {
    if (ActorCell* found = cell())
      found->expect_end([part = std::move(part)] { part->begin(); });
    else
      unmade_ = std::move(part);
  }
  void run() override {
    if (auto part = part_.lock()) part->begin();
    if (ActorCell* found = cell()) {
      Lane::current()->actors().erase(actor_);
      found->kill();
      found->release();
    }
    delete this;
  }
  void discard() override { delete this; }

 private:
  ActorCell* cell() const {
    auto& actors = Lane::current()->actors();
    auto at = actors.find(actor_);
    return at != actors.end() && at->second->identity().incarnation == incarnation_ ? at->second : nullptr;
  }

  ActorId actor_;
  std::uint32_t incarnation_;
  std::weak_ptr<GracefulShutdown::Part> part_;  // the actor keeps it, and may be gone before this turn
  std::shared_ptr<GracefulShutdown::Part>
      unmade_;  // the same, of one whose constructor comes before this turn
};

}  // namespace

Result<void> WorkerServant::Making::build(ActorCell& cell, Lane& here,
                                          std::function<void(const Error&)> lost) {
  cell.may_drop_fields = !recovery || !recovery->is_trial || recovery->consent.discards;
  if (plan) {
    cell.make_durable(std::make_shared<DurableActor>(cell, here, *plan, std::move(journal.journal),
                                                     std::move(lost), fingerprint));
    cell.durable()->declare_timer = &declare_timer;
  }
  Reader reader(args);
  if (auto made = cell.construct(reader); !made || !plan) return made;
  if (cell.durable()->has_ended()) return Error(ErrorKind::cancelled, "it was stopped in its constructor");
  auto recovered = std::move(journal.recovered);
  if (recovery && recovery->restores) return cell.durable()->restore(std::exchange(restored, {}), *recovery);
  return cell.durable()->recover(*recovered, recovery, std::move(next_journal));
}

class WorkerServant::Server final : public wire::Worker::Server {
 public:
  explicit Server(WorkerServant& host) : host_(host) {}
  kj::Promise<void> place(PlaceContext context) override {
    for (auto placement : context.getParams().getPlacements()) host_.place(placement);
    return kj::READY_NOW;
  }
  kj::Promise<void> destroy(DestroyContext context) override {
    kj::Vector<kj::Promise<void>> stopped;
    for (auto actor : context.getParams().getActors())
      stopped.add(host_.stop({actor.getActor()}, actor.getIncarnation()));
    return kj::joinPromises(stopped.releaseAsArray());
  }
  kj::Promise<void> newSession(NewSessionContext context) override {
    host_.plane_.use_session(context.getParams().getSession());
    return kj::READY_NOW;
  }
  kj::Promise<void> ping(PingContext) override { return kj::READY_NOW; }
  kj::Promise<void> end(EndContext) override { return host_.end_all(); }
  kj::Promise<void> flushOutput(FlushOutputContext) override {
    // Who prints at this moment holds the lock, perhaps for long, and ends its line itself.
    if (::ftrylockfile(stdout) != 0) return kj::READY_NOW;
    std::fflush(stdout);
    ::funlockfile(stdout);
    return kj::READY_NOW;
  }

 private:
  WorkerServant& host_;
};

WorkerServant::WorkerServant(Executor& loop, Participant& participant, const WorkerStart& start)
    : loop_(loop),
      plane_(participant.plane()),
      supervisor_(participant.supervisor()),
      lanes_(participant.lanes()),
      start_(start),
      journals_(loop, plane_, start.journals,
                lanes_.empty() ? std::chrono::microseconds() : lanes_.front()->poll_budget()) {
  participant.host_on(this);
}

WorkerServant::~WorkerServant() noexcept(false) { farewell_->detach(); }

void WorkerServant::start(Endpoint place, wire::WorkersAgent::Client agent,
                          std::function<void(const std::string& why)> give_up) {
  place_ = std::move(place);
  give_up_ = std::move(give_up);
  auto request = agent.registerRequest();
  request.setWorker(kj::heap<Server>(*this));
  request.setClient(plane_.client());
  write_endpoint(request.initEndpoint(), place_);
  request.setFingerprint(plane_.self().fingerprint);
  plane_.session_lost();  // until the node gives one
  loop_.spawn("registering",
              request.send().ignoreResult().catch_([give_up = give_up_](kj::Exception&& failure) {
                give_up("the node refused this worker: " + error_of(failure).message);
              }));
  host_ = kj::mv(agent);
}

void WorkerServant::node_lost(NodeId lost) {
  if (lost.value != start_.node) return;
  give_up_(fmt::format("the head has declared this worker's node {} lost", start_.node_name));
}

// ---- actors ----

void WorkerServant::place(wire::Placement::Reader placement) {
  auto spec = placement.getSpec();
  ActorIdentity identity;
  identity.id = {spec.getActor()};
  identity.incarnation = placement.getIncarnation();
  identity.job = {placement.getJob()};
  identity.node = {start_.node};
  identity.node_name = start_.node_name;
  identity.partitioning = read_partitioning(spec.getOptions());
  bool is_keyed = identity.partitioning.count > 0;
  identity.name = is_keyed ? identity.partitioning.service : spec.getOptions().getName().cStr();
  for (auto gpu : placement.getGpus()) identity.gpus.push_back(gpu);
  for (auto amount : spec.getOptions().getResources()) {
    if (amount.getName() == "cpu")
      identity.cpus = static_cast<double>(amount.getUnits()) / static_cast<double>(Resources::kOne);
  }
  const ClassTable* table = find_class(spec.getClassName().cStr());
  if (table == nullptr) {
    report_failed(identity.id, identity.incarnation,
                  Error(ErrorKind::mismatch, std::string("the program in the worker has no actor class ") +
                                                 spec.getClassName().cStr() + "; it has " + class_names()));
    return;
  }
  std::vector<std::string> variables;
  for (auto entry : spec.getOptions().getEnvironment()) variables.emplace_back(entry.cStr());
  erase_variable(variables, kPreloadVariable);  // A node that ignores it is only slower.
  if (!variables.empty()) {
    if (start_.variables.empty()) {
      report_failed(identity.id, identity.incarnation,
                    Error(ErrorKind::invalid_argument,
                          "the option env needs a worker process, so it does not work with in_process()"));
      return;
    }
    set_own_variables(std::move(variables));
  }
  if (auto known = hosted_.find(identity.id); known != hosted_.end()) {
    if (known->second.incarnation >= identity.incarnation) return;  // a repeated request
    destroy(identity.id, known->second.incarnation);                // It is still taking its last snapshot.
  }
  if (is_keyed) table = &KeyTable::partition_class(*table);
  // With in_process(), the first lane is the program's.
  if (start_.isolation == 0 && !lanes_.front()->drivable())
    set_own_actor(std::make_shared<ActorIdentity>(identity));
  while (lanes_[next_lane_ % lanes_.size()]->drivable()) ++next_lane_;  // that is for threads on no lane
  std::uint16_t lane = static_cast<std::uint16_t>(next_lane_++ % lanes_.size());
  if (lanes_.front()->drivable() && hosted_.size() < lanes_.size() - 1) lane = unused_lane();
  auto dropped = std::make_shared<std::atomic<bool>>(false);
  hosted_[identity.id] = {lane, identity.incarnation, dropped, table};
  auto making = std::make_shared<Making>(
      Making{lane, *table, std::move(identity), {}, {}, {}, dropped, plane_.self().fingerprint});
  auto args = spec.getArgs();
  making->args.resize(args.size());
  if (args.size() != 0) std::memcpy(making->args.data(), args.begin(), args.size());
  if (placement.hasRecovery()) making->recovery = read_recovery(placement.getRecovery());
  if (!spec.getOptions().hasDurability()) return make(std::move(making));
  making->plan = read_durability(spec.getOptions().getDurability());
  open_journals(making, placement.getServed());
}

// Constructors are user code and may block: they run in their turn on the lane, not among the tasks.
void WorkerServant::make(std::shared_ptr<Making> making) {
  class Construct final : public Runnable {
   public:
    Construct(WorkerServant& host, std::shared_ptr<Making> making)
        : host_(host), making_(std::move(making)) {}
    void run() override {
      Lane& here = *Lane::current();
      ActorId id = making_->identity.id;
      std::uint32_t incarnation = making_->identity.incarnation;
      auto* cell = new ActorCell(here, making_->table, std::move(making_->identity));
      auto made = making_->build(*cell, here, [host = &host_, id, incarnation](const Error& why) {
        host->loop_.post([host, id, incarnation, why] { host->lose(id, incarnation, why); });
      });
      // Its constructor may have waited for long, and others have run on the lane meanwhile.
      bool wanted = !*making_->dropped;
      if (made && wanted)
        here.actors()[id] = cell;
      else
        cell->release();
      auto report = [&host = host_, lane = making_->lane, id, incarnation,
                     recovery =
                         making_->plan ? making_->recovery : std::nullopt](const Result<void>& outcome) {
        host.loop_.post([&host, lane, id, incarnation, recovery,
                         failure = outcome ? nullptr : std::make_shared<const Error>(outcome.error())] {
          if (failure) return host.lose(id, incarnation, *failure);
          if (recovery) return host.report_recovery(id, incarnation, lane, *recovery);
          host.report_alive(id, incarnation, lane);
        });
      };
      if (made && wanted && cell->durable() != nullptr)
        cell->durable()->when_recovered(report);
      else if (wanted)
        report(made);
      if (made && wanted) here.routes().send_to_itself(id);
      delete this;
    }
    void discard() override { delete this; }

   private:
    WorkerServant& host_;
    std::shared_ptr<Making> making_;
  };
  Lane& lane = *lanes_[making->lane];
  lane.post_function([this, &lane, making] { lane.schedule(new Construct(*this, making)); });
}

void WorkerServant::lose(ActorId actor, std::uint32_t incarnation, const Error& why) {
  if (!hosts(actor, incarnation)) return;
  destroy(actor, incarnation);
  report_failed(actor, incarnation, why);
}

bool WorkerServant::hosts(ActorId actor, std::uint32_t incarnation) const {
  auto at = hosted_.find(actor);
  return at != hosted_.end() && at->second.incarnation == incarnation;
}

void WorkerServant::destroy(ActorId actor, std::uint32_t incarnation) {
  opening_.erase({actor, incarnation});
  if (!hosts(actor, incarnation)) return;
  auto at = hosted_.find(actor);
  Lane& lane = *lanes_[at->second.lane];
  *at->second.dropped = true;
  hosted_.erase(at);
  supervisor_.owner_ended(actor);
  lane.post_function([&lane, actor, incarnation, part = farewell_->add()]() mutable {
    lane.schedule(new Ending(actor, incarnation, std::move(part)));
  });
}

// The process exits or is killed next: what its actors have written must not lie in its buffers then.
kj::Promise<void> WorkerServant::end_all() {
  std::vector<std::pair<ActorId, std::uint32_t>> all;
  for (auto& [actor, hosted] : hosted_) all.emplace_back(actor, hosted.incarnation);
  kj::Vector<kj::Promise<void>> stopped;
  for (auto [actor, incarnation] : all) stopped.add(stop(actor, incarnation));
  return kj::joinPromises(stopped.releaseAsArray()).then([this] { return finish_exit(); });
}

kj::Promise<void> WorkerServant::finish_exit() {
  return farewell_->done().then([this]() -> kj::Promise<void> {
    std::cout.flush();
    std::fflush(nullptr);
    kj::Promise<void> said = last_words ? last_words() : kj::Promise<void>(kj::READY_NOW);
    return said.then([this] { return wait_for_gpu_groups(); }).then([this] {
      if (exit_process && !farewell_->has_timed_out()) exit_process();
    });
  });
}

// Other ranks may still need data that NCCL has not sent. The node agent limits this wait.
kj::Promise<void> WorkerServant::wait_for_gpu_groups() {
  if (!gpu_groups_are_closing()) return kj::READY_NOW;
  return loop_.timer().afterDelay(2 * kj::MILLISECONDS).then([this] { return wait_for_gpu_groups(); });
}

// With in_process(), actors that would have their own processes get their own lanes while there are enough.
std::uint16_t WorkerServant::unused_lane() const {
  std::vector<bool> is_used(lanes_.size());
  for (const auto& [id, hosted] : hosted_) is_used[hosted.lane] = true;
  return static_cast<std::uint16_t>(std::find(is_used.begin() + 1, is_used.end(), false) - is_used.begin());
}

bool WorkerServant::runs_functions(ActorId actor) const {
  auto at = hosted_.find(actor);
  return at != hosted_.end() && std::string_view(at->second.table->name) == "functions";
}

Lane* WorkerServant::lane_of(ActorId actor) const {
  auto at = hosted_.find(actor);
  return at == hosted_.end() ? nullptr : lanes_[at->second.lane].get();
}

void WorkerServant::fail(ActorId actor, const Error& why) {
  auto at = hosted_.find(actor);
  if (at == hosted_.end()) return;
  std::uint32_t incarnation = at->second.incarnation;
  destroy(actor, incarnation);
  report_failed(actor, incarnation, why);
}

// ---- reports ----

void WorkerServant::report_alive(ActorId actor, std::uint32_t incarnation, std::uint16_t lane) {
  if (!hosts(actor, incarnation)) return;
  reports_.push_back({actor, incarnation, lane, nullptr});
  report_later();
}

void WorkerServant::report_failed(ActorId actor, std::uint32_t incarnation, const Error& error) {
  if (hosts(actor, incarnation)) {
    hosted_.erase(actor);
    supervisor_.owner_ended(actor);
  }
  reports_.push_back({actor, incarnation, 0, std::make_shared<const Error>(error)});
  report_later();
}

void WorkerServant::report_later() {
  if (report_posted_) return;
  report_posted_ = true;
  loop_.post([this] {
    report_posted_ = false;
    send_reports();
  });
}

void WorkerServant::send_reports() {
  auto reports = std::move(reports_);
  reports_.clear();
  KJ_IF_MAYBE (host, host_) {
    auto call = host->reportRequest();
    auto events = call.initEvents(static_cast<unsigned>(reports.size()));
    for (unsigned i = 0; i < reports.size(); ++i) {
      const Report& report = reports[i];
      if (report.failure) {
        auto failed = events[i].initActorFailed();
        failed.initOf().setActor(report.actor.value);
        failed.getOf().setIncarnation(report.incarnation);
        write_failure(failed.initFailure(), *report.failure);
      } else {
        auto alive = events[i].initActorAlive();
        alive.initOf().setActor(report.actor.value);
        alive.getOf().setIncarnation(report.incarnation);
        place_.lane = report.lane;
        write_endpoint(alive.initEndpoint(), place_);
      }
    }
    loop_.spawn("reporting to the node", call.send().ignoreResult());
  }
}

void WorkerServant::take_link(std::uint16_t lane, std::unique_ptr<Link> link, bool is_foreign) {
  auto shared = std::make_shared<std::unique_ptr<Link>>(std::move(link));
  Lane& target = *lanes_[lane];
  target.post_function([&target, shared, is_foreign] {
    target.add_peer(Peer::serving(target, std::move(*shared), is_foreign));
  });
}

}  // namespace troupe
