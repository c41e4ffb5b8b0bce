// The actors' host in a worker process: serves the agent (wire::Worker), makes and ends actors on the lanes,
// gives them their links. Control thread.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "core/control/executor.h"
#include "core/protocol/cluster.capnp.h"
#include "runtime/call/actor_cell.h"
#include "runtime/process/graceful_shutdown.h"
#include "runtime/process/journals.h"
#include "runtime/process/participant.h"
#include "runtime/worker/worker_start.h"

namespace troupe {

class DurableActor;

class WorkerServant {
 public:
  WorkerServant(Executor& loop, Participant& participant, const WorkerStart& start);
  ~WorkerServant() noexcept(false);

  // Registers with the agent and serves it. `place`: where callers connect to. `give_up`: this process must
  // end, since the node would not have it or is itself lost.
  void start(Endpoint place, wire::WorkersAgent::Client agent,
             std::function<void(const std::string& why)> give_up);
  void take_link(std::uint16_t lane, std::unique_ptr<Link> link, bool is_foreign = false);

  Lane* lane_of(ActorId actor) const;  // null when it is not hosted here
  // When it is this one, its actors may run elsewhere by now: the process ends, and does not wait for its
  // agent to hear of it.
  void node_lost(NodeId lost);
  // Ends the actor, as after a failure of its own.
  void fail(ActorId actor, const Error& why);
  // As in DurableActor. They fail with actor_died unless that incarnation runs here (worker_durable.cpp).
  kj::Promise<void> hand_over(ActorId actor, std::uint32_t incarnation);
  kj::Promise<void> pause(ActorId actor, std::uint32_t incarnation, kj::Promise<void> until);
  kj::Promise<Bytes> export_state(ActorId actor, std::uint32_t incarnation);
  kj::Promise<void> settle_kept_messages(ActorId actor, std::uint32_t incarnation, bool discards);
  bool runs_functions(ActorId actor) const;
  std::function<kj::Promise<void>()> last_words;  // said when all actors have ended, if there are any
  std::function<void()> exit_process;  // If set, it is called last, unless an actor is still running.

 private:
  class Server;
  // An actor on its way to its lane.
  struct Making {
    std::uint16_t lane;
    const ClassTable& table;
    ActorIdentity identity;
    std::vector<std::byte> args;
    std::optional<Durability> plan;
    OpenedJournal journal;                       // of a durable one
    std::shared_ptr<std::atomic<bool>> dropped;  // nobody wants it any more
    std::uint64_t fingerprint = 0;
    std::optional<Recovery> recovery = {};
    Bytes restored = {};                         // The exported state, if the recovery restores one.
    std::shared_ptr<Journal> next_journal = {};  // The state moves there from `journal`.

    Result<void> build(ActorCell& cell, Lane& here, std::function<void(const Error&)> lost);
  };
  void place(wire::Placement::Reader placement);
  std::uint16_t unused_lane() const;
  void make(std::shared_ptr<Making> making);
  // worker_durable.cpp
  using Reply = std::function<void(Result<Bytes>)>;
  kj::Promise<Bytes> ask_durable(ActorId actor, std::uint32_t incarnation,
                                 std::function<void(DurableActor&, Reply)> request);
  kj::Promise<Bytes> fetch_state_to_restore(ActorId actor, std::uint32_t incarnation);
  void open_journals(const std::shared_ptr<Making>& making, bool has_served);
  kj::Promise<void> commit_restore(ActorId actor, std::uint32_t incarnation);
  void report_recovery(ActorId actor, std::uint32_t incarnation, std::uint16_t lane,
                       const Recovery& recovery);
  void end_trial_when_recorded(ActorId actor, std::uint32_t incarnation);
  // Ends the actor in order, so a durable one first takes a snapshot.
  kj::Promise<void> stop(ActorId actor, std::uint32_t incarnation);
  kj::Promise<void> save_before_stop(ActorId actor, std::uint32_t incarnation);

  void lose(ActorId actor, std::uint32_t incarnation, const Error& why);
  void destroy(ActorId actor, std::uint32_t incarnation);
  kj::Promise<void> end_all();
  kj::Promise<void> finish_exit();
  kj::Promise<void> wait_for_gpu_groups();
  void report_alive(ActorId actor, std::uint32_t incarnation, std::uint16_t lane);
  void report_failed(ActorId actor, std::uint32_t incarnation, const Error& error);
  void report_later();
  void send_reports();

  struct Report {
    ActorId actor;
    std::uint32_t incarnation;
    std::uint16_t lane;
    std::shared_ptr<const Error> failure;
  };

  Executor& loop_;
  ControlPlane& plane_;
  Supervisor& supervisor_;
  std::vector<std::unique_ptr<Lane>>& lanes_;
  WorkerStart start_;
  Endpoint place_;
  kj::Maybe<wire::WorkersAgent::Client> host_;
  std::function<void(const std::string& why)> give_up_;
  std::vector<Report> reports_;
  bool report_posted_ = false;
  std::size_t next_lane_ = 0;
  struct Hosted {
    std::uint16_t lane;
    std::uint32_t incarnation;
    std::shared_ptr<std::atomic<bool>>
        dropped;  // set before its end is posted: it may be in its constructor still
    const ClassTable* table = nullptr;
    std::shared_ptr<const Durability> journal = {};           // It is null unless the actor is durable.
    std::shared_ptr<const Durability> previous_journal = {};  // Its trial has moved the state from there.
  };
  bool hosts(ActorId actor, std::uint32_t incarnation) const;
  std::unordered_map<ActorId, Hosted> hosted_;
  std::shared_ptr<GracefulShutdown> farewell_ = std::make_shared<GracefulShutdown>(loop_);
  Journals journals_;
  std::map<std::uint64_t, kj::Own<kj::PromiseFulfiller<Bytes>>> requests_;  // Those that lanes work on.
  std::uint64_t last_request_ = 0;
  std::set<std::pair<ActorId, std::uint32_t>> opening_;  // their journals are being read
};

}  // namespace troupe
