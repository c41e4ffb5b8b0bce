// The process's part in a cluster: a driver (the user's main) or a worker (the same executable, started by an
// agent). It owns the control thread, which talks to the head, and the lanes, which run actors and calls.
//
// Owner: troupe::Runtime. There is at most one in a process; get() is valid between its start and its end.
// All members may be called by any thread.
#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/base/error.h"
#include "core/base/resources.h"
#include "core/cluster/durability.h"
#include "core/cluster/recovery.h"
#include "runtime/call/call_state.h"
#include "runtime/call/directory.h"
#include "runtime/group/rank.h"
#include "runtime/lane/lane.h"
#include "runtime/process/actor_failure.h"
#include "runtime/process/gang.h"
#include "runtime/process/known_services.h"

namespace troupe {

class Token;
struct WorkerStart;

struct SpawnRequest {
  ActorId actor;  // chosen by spawn()
  std::string class_name;
  std::vector<std::byte> args;
  std::string name;
  bool detached = false, get_or_create = false, light = false;
  bool shared = false;                 // another build of the program may host it
  bool pinned = false;                 // to CPUs of its own choice
  int threads = 0;                     // OMP_NUM_THREADS, if the actor runs on the CPUs of another actor.
  std::vector<std::string> variables;  // See runtime/worker/actor_variables.h.
  Resources resources;
  std::string node;
  int max_restarts = 0;
  std::optional<Durability> durability;
  KeyPartitioning partitioning;
  bool follows_owner = false;       // As in wire::ActorOptions.
  std::int64_t restart_window = 0;  // milliseconds, 0: the actor's life
  GangSeat seat;
  ActorId owner;
  FailureHandler on_failure;
  std::shared_ptr<const void> kept;  // It is released when the actor is dead for good.

  std::uint16_t id_count() const { return std::max<std::uint16_t>(partitioning.count, 1); }
};

struct TakeOverRequest {
  ActorId actor;
  Consent consent = {};
  std::chrono::milliseconds timeout{0};  // With 0, the head's default applies.
  bool replaces_arguments = false;
};

struct NodeSummary {
  NodeId id;
  std::string name, host_id;
  bool alive = false, lost = false;  // neither: it may come back after a restart of the head
  int pid = 0;                       // of its agent, on its host
  Resources total, free;
  bool draining = false;
  std::string address = {};  // Where other machines reach its workers.
};

// The workers whose reservations other work should get.
struct WantedWorkers {
  bool has_any = false;
  std::vector<ActorId> actors;
};

// What the answer to a question is stored in; runs on the control thread.
template <class T>
using Answer = std::function<void(Result<T>)>;

struct ProcessOptions {
  std::chrono::microseconds poll = PollingPolicy::kDefaultBudget;
  bool own_cluster = true;           // a driver starts one where there is none
  bool has_durable_classes = false;  // Its own cluster needs the durable state of earlier runs.
  bool in_process = false;           // a driver is all of its cluster
  bool worker_exit_handlers = true;  // RuntimeOptions describes it.
};

class Process {
 public:
  // The one of this process; an Error of kind invalid_argument is thrown when there is none.
  static Process& get();
  static bool running();
  // What whoever uses the library is told in a child that this process has forked.
  static Error error_of_forks();

  // Connects to the cluster (its address and token as core/config finds them) and opens a job.
  static Result<std::unique_ptr<Process>> start_driver(const std::string& head, const std::string& program,
                                                       const std::vector<std::string>& arguments,
                                                       const ProcessOptions& options);
  // Serves the agent until it ends this process; never returns.
  [[noreturn]] static void run_worker(const WorkerStart& start, const ProcessOptions& options);

  ~Process();
  Process(const Process&) = delete;

  JobId job() const;
  NodeId node() const;      // 0 in a driver
  ActorId program() const;  // a driver as a rank of groups; none in a worker
  const std::string& node_name() const;
  const std::string& tcp_host() const;  // where a worker is reached from other machines
  const Token& token() const;           // of the cluster
  // Of the calling thread: its own, or the one for threads that are on none, such as the program's, and those
  // that an actor's method has started.
  Lane& default_lane();

  // Numbers the actor and asks for it in the background; failures show in its calls.
  ActorId spawn(SpawnRequest request);
  // The same, answered when the record is durable: names that are taken, get-or-create.
  void spawn_named(SpawnRequest request, Answer<ActorId> answer);
  // invalid_argument when the actor of that name is of another class. An empty class name matches all.
  void find(const std::string& name, const std::string& class_name, Answer<FoundActor> answer);
  const KnownServices& known_services() const;  // Those that find() has found.
  void kill(ActorId actor, bool no_restart, Answer<bool> answer);
  // Its next incarnations come from this process's job. So do those of its followers.
  void take_over(const TakeOverRequest& request, Answer<bool> answer);
  // An actor of this process waits, and its CPUs may be others' meanwhile; or no longer.
  void lend_cpus(ActorId actor, bool on);
  // As Session.giveWay (core/protocol/cluster.capnp).
  void should_give_way(ActorId worker, bool with_gang, Answer<WantedWorkers> answer);
  void nodes(Answer<std::vector<NodeSummary>> answer);
  // Numbers the gang and asks for it in the background. Its state comes when it is durable.
  GangId create_gang(GangRequest request, Answer<GangUpdate> answer);
  // When it has been placed more than `after` times, or fits nowhere; none: as it is now.
  void await_gang(GangId gang, std::optional<std::uint32_t> after, Answer<GangUpdate> answer);
  void remove_gang(GangId gang);
  // For the actors of that owner (0: the driver) that have no handler of their own; an empty one takes it
  // back.
  void on_failure(ActorId owner, FailureHandler handler);
  // Of groups of actors (group_client.h); answers and news come on the control thread.
  std::uint64_t new_group();
  void join_group(GroupJoinRequest request, GroupJoined joined, GroupBroken broken);
  void post_to_group(GroupPostRequest request, GroupPosted posted);
  void leave_group(std::uint64_t group, ActorId actor, std::uint32_t incarnation);

  Lane* lane_at(std::uint16_t index);  // null when there is none

 private:
  class Impl;
  explicit Process(std::unique_ptr<Impl> impl);
  static Result<std::unique_ptr<Process>> start_in_process(const ProcessOptions& options);
  static void leave_to_parent();  // in a forked child
  static void leave_at_exit();    // of a program that does not return from main
  static void start_worker(const WorkerStart& start, const ProcessOptions& options);
  std::unique_ptr<Impl> impl_;
};

}  // namespace troupe
