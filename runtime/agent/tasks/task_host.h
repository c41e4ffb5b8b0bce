// The tasks of batch jobs on this node. Each task runs under a supervisor process (runtime/supervisor)
// that does not depend on the agent: destroying this object leaves the tasks running, and the next agent that
// opens the directory adopts them.
//
// Owner: AgentState. Thread: the control thread. A task that cannot be started is reported as failed if its
// owner is the reason, and otherwise as not started.
#pragma once

#include <asio/posix/stream_descriptor.hpp>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "core/auth/token.h"
#include "core/control/loop.h"
#include "runtime/agent/cpu_slots.h"
#include "runtime/agent/gpu_topology.h"
#include "runtime/agent/tasks/attached_sessions.h"
#include "runtime/agent/tasks/supervisor_starter.h"
#include "runtime/agent/tasks/task_environment.h"
#include "runtime/agent/tasks/task_reporter.h"
#include "runtime/agent/tasks/task_store.h"

namespace troupe::node_tasks {

class TaskHost {
 public:
  struct Options {
    std::string host;  // The node's address.
    Token token;
    bool has_gpus = false;
    std::function<std::string()> node_name;
    std::function<std::string()> head;  // Returns the head's current address. It may be null.
    std::string users_directory;
    // It is called if the node, and not the job, is the reason why a task could not start.
    std::function<void(const std::string& reason)> on_start_failure = [](const std::string&) {};
  };

  // Adopts the tasks in the store. The process ignores SIGPIPE from now on. `cpus` and `gpus` must outlive
  // this object.
  TaskHost(ControlLoop& loop, std::unique_ptr<TaskStore> store, Options options, CpuSlots& cpus,
           const GpuTopology& gpus);
  TaskHost(const TaskHost&) = delete;

  void run(wire::Task::Reader task);
  void stop(const TaskId& id, std::int64_t grace_ms);
  // Sends a request to the supervisor (task_files.h). It has no effect on a task that is not running.
  void request(const TaskId& id, std::string_view verb, std::int64_t number);
  // Both fail with not_found.
  kj::Promise<Result<LogChunk>> read_log(const TaskId& id, std::uint64_t position, std::uint32_t last_lines);
  Result<wire::AttachedProcess::Client> exec(wire::Task::Reader task, wire::ExecRequest::Reader request);

  bool has_running() const { return !running_.empty(); }
  TaskReporter& reporter() { return reporter_; }
  // Returns the job of each GPU slot that a running task holds.
  std::map<unsigned, std::uint64_t> gpu_holders() const;

  // Stops all tasks with their own grace periods, up to `max_grace`, and starts no more. Resolves when the
  // head has their results or is unreachable. Call it once.
  kj::Promise<void> shut_down(std::chrono::milliseconds max_grace);
  // Shortens the grace periods of a shutdown to 0.
  void kill_all();

  // The agent is about to exit and leave the tasks running.
  void detach();
  // Returns the children that the agent must not kill when it exits.
  std::vector<pid_t> surviving_processes() const;

 private:
  struct Running {
    TaskDescription description;
    asio::posix::stream_descriptor control;  // It is closed when the supervisor has exited.
  };

  Result<NodeSettings> settings_for(wire::Task::Reader task, std::uint16_t reserved_port) const;
  Result<void> start(wire::Task::Reader task, TaskDescription& description, NodeSettings node);
  void adopt(const TaskId& id);
  void watch(TaskDescription description, UniqueFd control);
  void await_supervisor(const TaskId& id);
  void supervisor_exited(const TaskId& id);
  void ended(const TaskId& id, TaskResult result);
  void choose_cpus(wire::Task::Reader task, TaskDescription& description);
  void request_shutdown(std::chrono::milliseconds max_grace);
  void check_shutdown();
  kj::Promise<void> tick();

  ControlLoop& loop_;
  Options options_;
  CpuSlots& cpus_;
  const GpuTopology& gpus_;
  std::string network_interface_;
  std::unique_ptr<TaskStore> store_;
  Background background_;
  TaskReporter reporter_;
  SupervisorStarter starter_;
  AttachedSessions sessions_;
  std::map<TaskId, Running> running_;
  bool is_closed_ = false;
  bool is_detached_ = false;
  kj::Own<kj::PromiseFulfiller<void>> all_ended_;  // It is set while a shutdown waits for tasks.
  kj::TimePoint shutdown_deadline_ = kj::origin<kj::TimePoint>();
  kj::Canceler shutdown_canceler_;
  kj::Promise<void> ticking_{nullptr};
  std::shared_ptr<int> alive_ = std::make_shared<int>();  // Expires with this object, for queued handlers.
};

}  // namespace troupe::node_tasks
