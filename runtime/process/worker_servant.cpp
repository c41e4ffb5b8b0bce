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

// An actor on its way to its lane.
struct WorkerServant::Making {
  std::uint16_t lane;
  const ClassTable& table;
  ActorIdentity identity;
  std::vector<std::byte> args;
  std::optional<Durability> plan;
  OpenedJournal journal;                       // of a durable one
  std::shared_ptr<std::atomic<bool>> dropped;  // nobody wants it any more
  std::uint64_t fingerprint = 0;
  std::optional<Recovery> recovery = {};
  Bytes restored = {};  // The exported state, if the recovery restores one.

  Result<void> build(ActorCell& cell, Lane& here, DurableActor::Lost lost) {
    Reader reader(args);
    auto made = cell.construct(reader);
    if (!plan) return made;
    if (!made) {
      journal.journal->close();
      return made;
    }
    auto durable = std::make_shared<DurableActor>(cell, here, *plan, std::move(journal.journal),
                                                  std::move(lost), fingerprint);
    cell.make_durable(durable);
    auto recovered = std::move(journal.recovered);
    if (recovery && recovery->restores) return durable->restore(std::exchange(restored, {}), *recovery);
    return durable->recover(*recovered, recovery);
  }
};

class WorkerServant::Server final : public wire::Worker::Server {
 public:
  explicit Server(WorkerServant& host) : host_(host) {}
  kj::Promise<void> place(PlaceContext context) override {
    for (auto placement : context.getParams().getPlacements()) host_.place(placement);
    return kj::READY_NOW;
  }
  kj::Promise<void> destroy(DestroyContext context) override {
    for (auto actor : context.getParams().getActors())
      host_.destroy({actor.getActor()}, actor.getIncarnation());
    return kj::READY_NOW;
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
      journals_(loop, plane_, start.journals) {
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
  identity.name = spec.getOptions().getName().cStr();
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
                          "the option env needs a worker process on a node of release 0.5 or later, so it "
                          "does not work with in_process() or on an older node"));
      return;
    }
    set_own_variables(std::move(variables));
  }
  if (hosted_.count(identity.id)) return;  // a repeated request
  // With in_process(), the first lane is the program's.
  if (start_.isolation == 0 && !lanes_.front()->drivable())
    set_own_actor(std::make_shared<ActorIdentity>(identity));
  while (lanes_[next_lane_ % lanes_.size()]->drivable()) ++next_lane_;  // that is for threads on no lane
  std::uint16_t lane = static_cast<std::uint16_t>(next_lane_++ % lanes_.size());
  if (lanes_.front()->drivable() && hosted_.size() < lanes_.size() - 1) lane = unused_lane();
  auto dropped = std::make_shared<std::atomic<bool>>(false);
  hosted_[identity.id] = {lane, identity.incarnation, dropped};
  auto making = std::make_shared<Making>(
      Making{lane, *table, std::move(identity), {}, {}, {}, dropped, plane_.self().fingerprint});
  auto args = spec.getArgs();
  making->args.resize(args.size());
  if (args.size() != 0) std::memcpy(making->args.data(), args.begin(), args.size());
  if (!spec.getOptions().hasDurability()) return make(std::move(making));
  making->plan = read_durability(spec.getOptions().getDurability());
  if (placement.hasRecovery()) making->recovery = read_recovery(placement.getRecovery());
  const ActorIdentity& who = making->identity;
  JournalOwner owner{who.id.value, making->plan->key, who.incarnation, placement.getServed(),
                     placement.getRecovery().getRestores()};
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
  if (!owner.replaces) return journals_.open(*making->plan, owner, open);
  auto fetched = [this, making, owner, open](Bytes&& state) {
    making->restored = std::move(state);
    journals_.open(*making->plan, owner, open);
  };
  loop_.spawn(
      "fetching a state to restore",
      fetch_state_to_restore(who.id, who.incarnation).then(kj::mv(fetched), [open](kj::Exception&& failure) {
        open(error_of(failure));
      }));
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
                     is_trial =
                         making_->recovery && making_->recovery->is_trial](const Result<void>& outcome) {
        host.loop_.post([&host, lane, id, incarnation, is_trial,
                         failure = outcome ? nullptr : std::make_shared<const Error>(outcome.error())] {
          if (failure) return host.lose(id, incarnation, *failure);
          host.report_alive(id, incarnation, lane);
          if (is_trial) host.end_trial_when_recorded(id, incarnation);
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
  for (auto [actor, incarnation] : all) destroy(actor, incarnation);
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
