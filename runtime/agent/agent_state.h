// The node agent's working state: jobs, workers, where actors are, and what the head is to be told.
//
// Owner: NodeAgent; servants look at it through weak pointers. Thread: the control thread. All commands are
// idempotent and may come in any order the head's own order allows.
#pragma once

#include <kj/function.h>

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "core/control/directory_transfer.h"
#include "core/os/affinity.h"
#include "runtime/agent/cpu_slots.h"
#include "runtime/agent/event_queue.h"
#include "runtime/agent/job.h"
#include "runtime/agent/journal_home.h"
#include "runtime/agent/journal_keeper.h"
#include "runtime/agent/journal_transfer.h"
#include "runtime/agent/memory_monitor.h"
#include "runtime/agent/node_agent.h"
#include "runtime/agent/program_stager.h"
#include "runtime/agent/worker_process.h"
#include "runtime/agent/worker_watch.h"

namespace troupe {

namespace node_tasks {
class TaskHost;
}

class AgentState : public std::enable_shared_from_this<AgentState> {
 public:
  AgentState(Executor& loop, NodeAgent::Options options);
  ~AgentState() noexcept(false);

  // Makes the folders. Before anything else.
  Result<void> prepare();
  // What the head orders waits for the node's number; what it is told waits for joined().
  void named(std::uint64_t node, std::string name);
  // How many heads were lost so far.
  std::uint64_t heads_lost() const { return heads_lost_; }
  // Runs a command of a head: now, or, in the order of their arrival, when the node is named; one that came
  // later must not overtake. It fails when that head is lost before, or was when so many had been lost: what
  // was still on its way must not be taken for the next head's.
  kj::Promise<void> in_order(std::uint64_t heads_lost, kj::Function<kj::Promise<void>()> command);
  void joined(wire::Membership::Client membership);
  // The head is away: workers go on, and what happens is kept for the next one.
  void head_lost();
  std::vector<std::uint64_t> job_ids() const;  // without those that are ending
  // Resolves when jobs that an earlier head has ended are gone.
  kj::Promise<void> finish_endings();

  void start_job(JobDescription job);
  kj::Promise<std::optional<Error>> check_program(std::uint64_t job);  // See Job::check_program().
  JournalTransfer& journal_transfer() { return journal_transfer_; }
  // These five are in agent_users.cpp.
  kj::Promise<std::vector<KeptDirectory>> kept_files(wire::Owner::Reader owner, bool is_leaving);
  JournalTransfer::Location locate_journal(wire::JournalOnNode::Reader journal);  // Throws kj::Exception.
  void set_owner(JobDescription& job, wire::Owner::Reader owner) const;
  bool runs_job_with(const std::string& claim) const;
  std::string users_directory() const;
  void place(capnp::List<wire::Placement>::Reader placements);
  kj::Promise<void> destroy(const std::vector<WorkerProcess::Placed>& actors);
  kj::Promise<void> end_job(std::uint64_t job);
  // Ends all workers. Which ones is still known then: a head that has not heard that the node was lost takes
  // it back, and orders them once more.
  kj::Promise<void> end_workers(const std::string& reason);
  void forget_workers();                                 // the node is to get another number, and new ones
  kj::Promise<void> end_all(const std::string& reason);  // no new work from then on
  kj::Promise<void> remove_deleted_journals() { return journals_.ask(); }
  Result<std::string> logs(std::uint64_t job, std::uint64_t process, std::uint32_t lines);
  // Resolves when the head knows what the job's workers have written until now.
  kj::Promise<void> flush_output(std::uint64_t job);

  // A worker's own requests.
  void register_worker(std::uint64_t process, wire::Worker::Client worker, wire::JobClient::Client client,
                       std::uint64_t fingerprint, std::uint64_t& job);
  void worker_report(std::uint64_t process, capnp::List<wire::NodeEvent>::Reader events);

  const NodeAgent::Options& options() const { return options_; }
  const std::string& sockets() const { return sockets_; }              // a folder; once prepared
  const std::string& users_sockets() const { return users_sockets_; }  // The same as an abstract prefix.
  std::uint64_t node() const { return node_; }
  const std::string& name() const { return name_; }
  const auto& workers() const { return workers_; }  // by process
  bool drop_chosen_name();

  CpuSlots& cpu_slots() { return cpus_; }
  void set_tasks(std::unique_ptr<node_tasks::TaskHost> tasks);
  node_tasks::TaskHost* tasks() const { return tasks_.get(); }  // Null if the node runs no batch jobs.
  std::vector<pid_t> surviving_processes() const;               // The children that outlive the agent.

 private:
  struct ActorPlace {
    std::uint32_t incarnation;
    std::uint64_t process;
    std::optional<std::uint16_t> lane = {};  // once it is alive
  };
  // An incarnation that has ended here, until the head has written that down: it must not begin again when a
  // head that does not know yet orders it once more.
  struct Ended {
    std::uint64_t report, actor;
    std::uint32_t incarnation;
  };
  void remember_end(std::uint64_t actor, std::uint32_t incarnation);
  void recorded(std::uint64_t report);  // it and all before it
  void tell_alive(std::uint64_t actor, const ActorPlace& place);
  void open_session(WorkerProcess& worker);
  void no_session(WorkerProcess& worker, const Error& why);
  void end_unknown_actors();
  void ask_again(const char* what, kj::Function<void()> ask);  // the same head, in a while
  WorkerProcess& worker_for(wire::Placement::Reader placement, Job& job);
  WorkerStart parameters_of(const WorkerProcess& worker) const;
  void line(WorkerProcess& worker, const WorkerProcess::Line& line);
  void zygote_line(Job& job, std::string_view text, bool is_error);
  void worker_ended(WorkerProcess& worker, const Error& how);
  void expect_registration(WorkerProcess& worker);
  void forget_logs_of_old_jobs();
  void pace_output(Job& job, WorkerProcess& worker, std::size_t bytes);
  void flush_logs_later();
  // agent_users.cpp
  void start_as_owner(const JobOwner& owner, WorkerStart& start) const;
  std::string scratch_prefix(const JobOwner& owner) const;  // A job's ID completes the path.
  std::string journals_of(const JobOwner& owner) const;
  void keep_journals_of(const JobOwner& owner);
  void confine_job(std::uint64_t job);
  bool may_report(const WorkerProcess& worker, wire::NodeEvent::Reader event) const;

  Executor& loop_;
  NodeAgent::Options options_;
  std::string host_id_, sockets_, users_sockets_, logs_;
  std::uint64_t node_ = 0;
  std::string name_;
  bool chose_name_ = false;  // The node has no --name, and the head may still refuse its choice.
  bool stopping_ = false;
  bool is_named_ = false;
  std::uint64_t heads_lost_ = 0;
  bool flush_posted_ = false;
  std::unordered_map<std::uint64_t, std::unique_ptr<Job>> jobs_;
  std::unordered_map<std::uint64_t, std::shared_ptr<WorkerProcess>> workers_;
  std::unordered_map<std::uint64_t, ActorPlace> actors_;
  std::unordered_map<std::uint64_t, std::uint32_t> ended_;  // → incarnation
  std::unordered_map<std::uint64_t, std::uint64_t>
      ended_processes_;        // → report; commands may still name them
  std::deque<Ended> endings_;  // in the order of their reports
  std::deque<std::string> old_logs_;
  JournalHome journal_home_;
  JournalKeeper journals_;
  std::map<std::string, JournalKeeper> user_journals_;  // By directory.
  JournalTransfer journal_transfer_;
  std::shared_ptr<Background> file_thread_;  // It starts at the first request for kept files.
  CpuSlots cpus_{own_cpus()};
  EventQueue events_;
  MemoryMonitor memory_;
  WorkerWatch watch_;
  ProgramStager stager_;
  std::unique_ptr<node_tasks::TaskHost> tasks_;
  kj::Maybe<wire::Membership::Client> membership_;
  struct Command {
    kj::Function<kj::Promise<void>()> run;
    kj::Own<kj::PromiseFulfiller<void>> done;
  };
  std::deque<Command> commands_;  // came before the node was named
};

}  // namespace troupe
