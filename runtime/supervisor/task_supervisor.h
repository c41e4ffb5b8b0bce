// Runs one task: it starts the command's processes, keeps their output, enforces the limits, and writes the
// result after every descendant has exited. The first cause of the task's end is the one that it reports.
//
// Thread: the only thread of a subreaper that has all signals blocked. Failures become the task's result.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <string>

#include "core/os/job_cgroup.h"
#include "core/os/memory_meter.h"
#include "core/os/process_tree.h"
#include "runtime/agent/tasks/launch.h"
#include "runtime/agent/tasks/task_files.h"
#include "runtime/supervisor/job_directories.h"
#include "runtime/supervisor/task_output.h"
#include "runtime/supervisor/task_peers.h"
#include "runtime/supervisor/use_meter.h"
#include "runtime/supervisor/workdir_fetch.h"

namespace troupe::node_tasks {

class TaskSupervisor {
 public:
  // The caller keeps the control FIFO open until the process exits.
  TaskSupervisor(Launch launch, int control)
      : launch_(std::move(launch)), peers_(launch_, control), output_(launch_) {}

  void run();

 private:
  using Clock = std::chrono::steady_clock;
  struct Exit {
    std::size_t process;
    int wait_status;
  };

  void prepare();
  void start_command();
  void wait_for_events();
  void handle_process_events();
  void handle_exit(const ChildExit& exit);
  void handle_requests();
  void check_limits();
  void check_limit_signal();
  void send_signal(int signal);  // It may include kSignalForSteps.
  void check_cgroup_memory();
  void retire_upload();
  void clean_up();
  void check_session();
  void check_leftovers();
  void finish();

  bool is_decided() const { return result_.cause != wire::AttemptCause::NONE; }
  // Has no effect after the first call. Without a status or a message, the command's own is reported.
  void decide(wire::AttemptCause cause, std::string message = {}, int status = -1);
  void fail(const std::string& message, int status);
  void shut_down(std::int64_t max_grace_ms);
  void stop_processes(std::int64_t grace_ms);

  Launch launch_;
  JobDirectories directories_;
  ProcessWatcher watcher_;
  MemoryMeter memory_;
  std::optional<JobCgroup> cgroup_;
  TaskPeers peers_;
  TaskOutput output_;
  WorkdirFetch fetch_;
  UseMeter use_{launch_.directory};
  TaskResult result_;
  std::map<pid_t, std::size_t> running_;  // The command's processes and their indexes.
  std::optional<Exit> exit_;              // The first one that failed, or else the first one.
  bool has_children_ = false;
  bool has_started_ = false;
  bool has_noted_unkillable_ = false;
  Clock::time_point started_ = Clock::now();
  Clock::time_point memory_checked_ = started_;
  std::optional<Clock::time_point> attach_deadline_;    // It is set for an interactive job.
  std::optional<Clock::time_point> leftover_deadline_;  // The command has exited.
  std::optional<Clock::time_point> kill_time_;          // The processes are being stopped.
};

}  // namespace troupe::node_tasks
