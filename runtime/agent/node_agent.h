// The node agent: joins the head, starts and reaps the workers of this node, passes their sessions and output
// on.
//
// When its head is lost, the workers go on and the agent looks for the head again, wherever that may be by
// then. If the head knows it still, nothing was lost; if it was declared lost meanwhile, its workers are
// ended at once, since their actors may run elsewhere, and it joins as a new node. Without a head for longer
// than its patience it ends itself and its workers. A head that hangs is left when another has taken over.
//
// The tasks of batch jobs (tasks/task_host.h) keep running when the node is declared lost, and when this
// object is destroyed. An orderly stop gives them their grace periods first.
//
// Owner: the node command. Thread: the control thread. Lifetime: after the loop, before it is destroyed;
// dropping it ends every worker it started, without waiting. Errors reach join() and ended().
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "core/auth/token.h"
#include "core/base/resources.h"
#include "core/config/head_watch.h"
#include "core/control/last_reply.h"
#include "core/control/rpc.h"
#include "core/protocol/cluster.capnp.h"
#include "runtime/agent/gpu_topology.h"
#include "runtime/agent/memory_monitor.h"
#include "runtime/agent/starter.h"

namespace troupe {

class AgentState;
class NodeHealth;
class NodeReports;
class ObjectService;

class NodeAgent {
 public:
  static constexpr std::size_t kKeptTaskLogs = 10'000;

  struct Options {
    Options(Token t) : token(std::move(t)) {}
    Token token;
    std::string name;                    // empty: the head chooses
    std::string default_name;            // It replaces an empty name, unless another node has it.
    std::string tcp_host = "127.0.0.1";  // where workers take links from other hosts
    Resources resources;
    std::string state;     // a private folder for logs and sockets
    std::string journals;  // where each node's durable actors have a folder by its name; else in `state`
    std::function<std::string()> head;  // its address now, for programs that actors start; none: not told
    std::string launcher;               // program whose main begins with enter_worker_role(); empty: this one
    bool reaps_orphans = false;         // all other children of this process are its own to kill
    kj::Duration patience = 30 * kj::SECONDS;  // until a worker registers
    kj::Duration worker_silence =
        10 * kj::SECONDS;  // until one that does not answer is killed (worker_watch.h)
    // Set by the first constructor unless given.
    std::string host_id;
    int pid = 0;
    Starter::Factory starter;
    MemoryProbe memory;
    // One attempt to reach the head again; none: the agent ends with its head.
    std::function<kj::Promise<kj::Own<RpcConnection>>()> reconnect;
    kj::Duration head_patience = 10 * kj::MINUTES;
    // Of the node's object store (runtime/objects), in bytes; no memory: it has none.
    std::uint64_t object_memory = 0, object_disk = 0;
    bool reports = false;  // what its machine uses (node_reports.h); one agent of a process at most
    double price = 0;      // for an hour
    std::chrono::milliseconds gpu_idle = std::chrono::minutes(5);  // until a reserved one raises an alarm
    // The absolute directory for the tasks of batch jobs. Without it or a ControlLoop, the node runs none.
    // The process's executable must implement `troupe supervise`.
    std::string tasks;
    bool tasks_have_siblings =
        false;  // The parent of `tasks` holds only the task directories of other nodes.
    std::size_t kept_task_logs = kKeptTaskLogs;
    std::chrono::milliseconds max_shutdown_grace = std::chrono::milliseconds::max();  // Of tasks.
    std::int64_t expires_unix_ms = 0;  // The time at which the node will be shut down, or 0.
    GpuTopology gpus;
    std::string health_check;  // A shell command, or empty. Like all health checks, it requires `reports`.
    std::chrono::milliseconds health_check_interval = std::chrono::minutes(1);
    std::chrono::seconds health_check_timeout{60};
    // The Xid errors after which NVIDIA's catalog prescribes a reset of the GPU.
    std::vector<unsigned> fault_xids = {46, 48, 62, 64, 74, 79, 95, 109, 110, 119, 120, 136, 140, 143};
    std::string users_directory;    // For the files of users' jobs. If it is empty, they are in `state`.
    std::string isolation_problem;  // See describe_isolation_problem().
  };
  static constexpr auto kHeartbeat = 150 * kj::MILLISECONDS;
  static constexpr auto kRetry = 100 * kj::MILLISECONDS;

  NodeAgent(ControlLoop& loop, Options options);  // of this machine and process, with workers of a zygote
  NodeAgent(Executor& loop, Options options);
  ~NodeAgent() noexcept(false);
  NodeAgent(const NodeAgent&) = delete;

  // Joins the head at the other end. Once. Resolves also when the node was told to end meanwhile.
  kj::Promise<void> join(kj::Own<RpcConnection> head);
  bool has_joined() const { return has_joined_; }
  // Before it has joined, after its name was refused: true when it had chosen that itself, and now has none.
  bool drop_chosen_name();

  // Stops the tasks, then kills every process of the node, then ended() resolves. May be called again.
  void stop(const std::string& reason);
  // Ends the grace periods of the tasks that stop() is waiting for.
  void kill_tasks();
  // Like stop(), but leaves the tasks running for the next agent.
  void stop_without_tasks(const std::string& reason);
  // For a node that gives up before it has joined: stops the tasks that an earlier agent has left running. Do
  // not call anything but kill_tasks() afterward.
  kj::Promise<void> stop_adopted_tasks();

  // The same, once its actors have left, or after that time: they are told, and go on elsewhere if they may.
  void leave(std::chrono::milliseconds notice, const std::string& reason);

  // Resolves when the node was told to end and nothing of it is left; rejected, in the same state, when the
  // head was lost. To be called once.
  kj::Promise<void> ended() { return kj::mv(ended_); }

  std::uint64_t node() const;
  const std::string& name() const;

 private:
  kj::Promise<void> enter(kj::Own<RpcConnection> head);
  kj::Promise<void> entered(std::uint64_t node, std::string name, wire::Membership::Client membership);
  void leave_head();
  void move_to(kj::Own<RpcConnection> head);
  void head_lost(const Error& why, bool fenced);
  void look_for_head(const Error& why, kj::TimePoint until);
  kj::Promise<bool> in_time(kj::Promise<void> ending);  // false: it has taken too long, and is given up
  kj::Promise<void> end_what_was_lost(const std::string& reason);  // or the node itself
  void finish(kj::Maybe<kj::Exception> failure, const std::string& reason);
  void give_up_head();
  void end_processes(kj::Maybe<kj::Exception> failure, const std::string& reason);
  Result<void> start_tasks();
  kj::Promise<void> beat();
  Result<void> start_objects();
  void start_reports();

  Executor& loop_;
  ControlLoop* control_ = nullptr;  // the same, where there are sockets
  std::shared_ptr<AgentState> state_;
  std::unique_ptr<ObjectService> objects_;
  std::unique_ptr<NodeReports> reports_;
  std::unique_ptr<NodeHealth> health_;
  HeadWatch watch_;
  kj::Own<kj::PromiseFulfiller<void>> tell_ended_;
  kj::Promise<void> ended_;
  kj::Maybe<kj::Own<RpcConnection>> head_;
  kj::Maybe<wire::Membership::Client> membership_;
  kj::Maybe<wire::Head::Client> joining_;  // asked whether it lives until it has answered the join
  std::uint64_t connection_ = 0;           // number of the current one
  bool has_joined_ = false;                // once
  std::uint64_t search_ = 0;               // number of the newest attempt to find the head
  std::string refusal_;                    // The last logged reason why a head could not be authenticated.
  int beats_ = 0;                          // not yet answered
  kj::Duration beat_interval_ = kHeartbeat;
  LastReply<wire::Membership::HeartbeatResults> last_beat_;
  bool is_stopping_ = false;                              // The node is stopping its tasks, or has done so.
  bool finishing_ = false;                                // It joins no more heads.
  bool is_ending_ = false;                                // It is killing its workers.
  std::shared_ptr<int> alive_ = std::make_shared<int>();  // expires with this, for tasks on the loop
};

}  // namespace troupe
