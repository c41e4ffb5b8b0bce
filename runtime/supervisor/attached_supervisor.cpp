#include "runtime/supervisor/attached_supervisor.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <poll.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <cerrno>
#include <chrono>
#include <filesystem>
#include <optional>

#include "core/os/process_tree.h"
#include "runtime/agent/tasks/task_files.h"
#include "runtime/supervisor/job_command.h"
#include "runtime/supervisor/job_directories.h"
#include "runtime/supervisor/slurm_directory.h"
#include "runtime/supervisor/use_meter.h"

namespace troupe::node_tasks {
namespace {

constexpr int kAttachedCheckMs = 100;
constexpr auto kAttachedGrace = std::chrono::seconds(2);

class AttachedSupervisor {
 public:
  AttachedSupervisor(Launch launch, int agent) : launch_(std::move(launch)), agent_(agent) {}

  int run() {
    auto started = start();
    if (started)
      while (has_children_) step();
    else
      note(started.error().message);
    if (control_) detach();
    return status_.value_or(kCannotRunStatus);
  }

 private:
  void detach() const {
    if (!was_ended_ && !(is_abandoned_ && pid_ == 0))
      send_request(control_.get(), kExitedRequest, ::getpid());
    send_request(control_.get(), kDetachRequest, ::getpid());
    send_request(control_.get(), kCpuRequest, reaped_cpu_ms());
  }

  // The note is dropped if the stream is full, because it may have no reader that is making progress.
  void note(const std::string& text) const {
    pollfd wait{STDERR_FILENO, POLLOUT, 0};
    if (::poll(&wait, 1, 0) > 0) write_fully(STDERR_FILENO, fmt::format("troupe: {}\n", text));
  }

  bool has_work_directory() const {
    FileAccessAs as_owner(launch_.account);
    std::error_code ignored;
    return std::filesystem::exists(launch_.tree_parent + kWorkDirectory, ignored);
  }

  Result<void> start() {
    const Error ended(ErrorKind::not_found, "the job has ended");
    control_ = open_control(launch_.directory);
    if (!control_) return ended;
    auto lock = lock_file(launch_.directory + kAttachedFile, LockMode::shared);
    if (!lock) return lock.error();
    lock_ = std::move(*lock);
    send_request(control_.get(), kAttachRequest, ::getpid());
    // The task's supervisor may still be copying the uploaded directory.
    while (!launch_.tree.empty() && !has_work_directory()) {
      wait_for_events();
      if (watcher_.take_events().is_terminated || has_task_ended_ || is_abandoned_) return ended;
    }
    if (launch_.has_terminal && ::ioctl(STDIN_FILENO, TIOCSCTTY, 0) != 0)
      return system_error(errno, "cannot set the controlling terminal");
    if (auto confined = confine_task(launch_); !confined) return confined;
    auto notes = directories_.prepare(launch_);
    if (!notes) return notes.error();
    for (const std::string& text : *notes) note(text);
    if (auto prepared = prepare_slurm_directory(launch_); !prepared) return prepared;
    auto program = locate_command(launch_);
    if (!program) return program.error();
    auto pid = start_job_process(launch_, *program, 0, {});
    if (!pid) return pid.error();
    pid_ = *pid;
    has_children_ = true;
    return {};
  }

  void wait_for_events() {
    pollfd waits[] = {{watcher_.descriptor(), POLLIN, 0},
                      {is_abandoned_ ? -1 : agent_, POLLIN, 0},
                      {has_grace_expired_ ? -1 : control_.get(), 0, 0}};
    ::poll(waits, std::size(waits), kAttachedCheckMs);
    if (waits[1].revents != 0) is_abandoned_ = true;
    if (waits[2].revents != 0) has_grace_expired_ = true;
    if (has_grace_expired_ || ::access((launch_.directory + kAttachedFile).c_str(), F_OK) != 0)
      has_task_ended_ = true;
  }

  void step() {
    wait_for_events();
    ProcessEvents events = watcher_.take_events();
    has_children_ = events.has_children;
    // The command may already have exited because its terminal or its input was closed.
    if (!status_ && (events.is_terminated || is_abandoned_)) was_ended_ = true;
    for (const ChildExit& exit : events.exits) {
      if (exit.pid == pid_ && !status_) status_ = shell_status(exit.wait_status);
    }
    if (!has_children_) return;
    auto now = std::chrono::steady_clock::now();
    if (kill_time_) {
      if (now >= *kill_time_ || has_grace_expired_) signal_descendants({SIGKILL});
    } else if (status_ || events.is_terminated || has_task_ended_ || is_abandoned_) {
      if (has_task_ended_) note("the job has ended");
      signal_descendants({SIGHUP, SIGTERM, SIGCONT});  // An interactive shell ignores SIGTERM.
      kill_time_ = has_task_ended_ ? std::chrono::steady_clock::time_point::max() : now + kAttachedGrace;
    }
  }

  Launch launch_;
  JobDirectories directories_;
  int agent_;
  ProcessWatcher watcher_;
  UniqueFd control_;
  UniqueFd lock_;
  pid_t pid_ = 0;
  bool has_children_ = false;
  bool has_task_ended_ = false;
  bool has_grace_expired_ = false;  // The task's supervisor exits at the end of the grace period.
  bool is_abandoned_ = false;
  bool was_ended_ = false;  // The command did not exit by itself.
  std::optional<int> status_;
  std::optional<std::chrono::steady_clock::time_point> kill_time_;
};

}  // namespace

void supervise_attached_command(Launch launch, int agent) {
  std::int32_t status = AttachedSupervisor(std::move(launch), agent).run();
  ::send(agent, &status, sizeof status, MSG_NOSIGNAL);
}

}  // namespace troupe::node_tasks
