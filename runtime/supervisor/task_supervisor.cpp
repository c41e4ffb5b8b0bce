#include "runtime/supervisor/task_supervisor.h"

#include <fmt/core.h>
#include <signal.h>

#include <algorithm>

#include "core/base/clock.h"
#include "core/cluster/job_spec.h"
#include "core/os/process.h"
#include "core/text/units.h"
#include "runtime/environment/container.h"
#include "runtime/supervisor/job_command.h"
#include "runtime/supervisor/job_environment.h"
#include "runtime/supervisor/slurm_directory.h"
#include "runtime/supervisor/submitter.h"

namespace troupe::node_tasks {
namespace {

using Cause = wire::AttemptCause;
using Milliseconds = std::chrono::milliseconds;

constexpr Milliseconds kCheckInterval(100);
constexpr Milliseconds kIdleInterval(1000);
// Helpers such as the `gzip` of a process substitution finish their work after the command has exited.
constexpr Milliseconds kMaxLeftoverDelay(3000);
constexpr std::chrono::seconds kAttachTimeout(60);
constexpr std::chrono::seconds kUnkillableDelay(10);

Milliseconds bounded_ms(std::int64_t count) {
  return std::clamp<Milliseconds>(Milliseconds(count), Milliseconds(0), kEver);
}

}  // namespace

void TaskSupervisor::run() {
  reserve_result(launch_.directory);
  output_.log().reserve_tail();
  handle_process_events();
  handle_requests();
  if (!is_decided()) prepare();
  while (!is_decided() || has_children_) {
    wait_for_events();
    output_.pump();
    handle_process_events();
    handle_requests();
    check_limits();
    check_limit_signal();
    check_session();
    check_leftovers();
    use_.update(peers_.attached(), peers_.detached_cpu_ms());
  }
  finish();
}

void TaskSupervisor::prepare() {
  if (auto opened = output_.open_files(launch_); !opened) return fail(opened.error().message, 1);
  if (!launch_.refusal.empty()) return fail(launch_.refusal, 1);
  auto notes = directories_.prepare(launch_);
  if (!notes) return fail(notes.error().message, kCannotRunStatus);
  for (const std::string& note : *notes) output_.note(note);
  auto check_as_owner = [this] {
    FileAccessAs as_owner(launch_.account);
    return check_script(launch_.environment);
  };
  if (auto note = check_as_owner()) output_.note(*note);
  if (!launch_.cgroup.empty()) cgroup_.emplace(launch_.cgroup);
  if (auto confined = confine_task(launch_); !confined)
    return fail(confined.error().message, kCannotRunStatus);
  if (auto prepared = prepare_slurm_directory(launch_); !prepared)
    return fail(prepared.error().message, kCannotRunStatus);
  if (launch_.tree.empty()) return start_command();
  if (auto started = fetch_.start(launch_); !started) return fail(started.error().message, kCannotRunStatus);
  has_children_ = true;
}

void TaskSupervisor::start_command() {
  has_started_ = true;
  if (launch_.only_holds_node) return;
  if (launch_.is_interactive) {
    attach_deadline_ = Clock::now() + kAttachTimeout;
    return;
  }
  auto program = locate_command(launch_);
  if (!program) return fail(program.error().message, kCannotRunStatus);
  for (std::size_t index = 0; index < launch_.processes.size(); ++index) {
    auto pipes = output_.add_process();
    if (!pipes) return fail(pipes.error().message, kCannotRunStatus);
    auto pid = start_job_process(
        launch_, *program, index,
        {{pipes->output.get(), 1}, {pipes->error ? pipes->error.get() : pipes->output.get(), 2}});
    if (!pid) return fail(pid.error().message, kCannotRunStatus);
    running_[*pid] = index;
    has_children_ = true;
  }
}

void TaskSupervisor::wait_for_events() {
  bool is_busy =
      launch_.memory_limit > 0 || attach_deadline_ || is_decided() || output_.has_incomplete_lines();
  auto now = Clock::now();
  Clock::time_point until = now + (is_busy ? kCheckInterval : kIdleInterval);
  if (launch_.time_limit_ms > 0 && !is_decided())
    until = std::min<Clock::time_point>(until, started_ + bounded_ms(launch_.time_limit_ms));
  if (kill_time_ && *kill_time_ > now) until = std::min(until, *kill_time_);
  std::vector<pollfd> waits = {{watcher_.descriptor(), POLLIN, 0}, {peers_.descriptor(), POLLIN, 0}};
  output_.add_waits(waits);
  Milliseconds timeout = std::max(std::chrono::ceil<Milliseconds>(until - now), Milliseconds(0));
  ::poll(waits.data(), waits.size(), static_cast<int>(timeout.count()));
}

void TaskSupervisor::handle_process_events() {
  ProcessEvents events = watcher_.take_events();
  has_children_ = events.has_children;
  // If all processes of the node were signaled, the signal is the reason why the command has exited.
  if (events.is_terminated) shut_down(launch_.grace_ms);
  for (const ChildExit& exit : events.exits) handle_exit(exit);
}

void TaskSupervisor::handle_exit(const ChildExit& exit) {
  if (exit.pid == fetch_.pid()) {
    auto fetched = fetch_.finish(exit.wait_status);
    if (is_decided()) return;
    return fetched ? start_command() : fail(fetched.error().message, kCannotRunStatus);
  }
  auto process = running_.extract(exit.pid);
  if (!process) return;
  bool has_failed = exit.wait_status != 0;
  if (!exit_ || (has_failed && exit_->wait_status == 0)) exit_ = Exit{process.mapped(), exit.wait_status};
  check_cgroup_memory();
  if (is_decided() || (!has_failed && !running_.empty())) return;
  decide(Cause::EXITED);
  if (!running_.empty())
    stop_processes(launch_.grace_ms);
  else if (!launch_.image.empty() && is_rootless_podman(launch_.command.front(), launch_.account))
    stop_processes(0);  // Only the process that keeps Podman's namespaces alive can remain.
  else
    leftover_deadline_ =
        Clock::now() + std::clamp(bounded_ms(launch_.grace_ms), kCheckInterval, kMaxLeftoverDelay);
}

void TaskSupervisor::handle_requests() {
  for (const TaskPeers::StopRequest& request : peers_.read_requests()) {
    if (request.is_shutdown) {
      shut_down(request.grace_ms);
    } else {
      decide(Cause::STOPPED);
      stop_processes(request.grace_ms);
    }
  }
  launch_.time_limit_ms = peers_.take_time_limit().value_or(launch_.time_limit_ms);
  for (int signal : peers_.take_signals()) send_signal(signal);
}

void TaskSupervisor::send_signal(int signal) {
  if (launch_.only_holds_node) return;  // The script's node gets the signal too.
  if ((signal & kSignalForSteps) != 0) return signal_steps(signal & ~kSignalForSteps, peers_.attached());
  if (running_.empty())
    output_.note(fmt::format("signal {} was dropped, because no command is running", signal));
  for (const auto& process : running_) ::kill(process.first, signal);
}

void TaskSupervisor::check_limits() {
  auto now = Clock::now();
  // The limit also holds during a grace period.
  if (launch_.memory_limit > 0 && now - memory_checked_ >= kCheckInterval) {
    memory_checked_ = now;
    check_cgroup_memory();
    std::vector<pid_t> roots = peers_.attached();
    roots.push_back(::getpid());
    auto limit = static_cast<std::uint64_t>(launch_.memory_limit);
    std::uint64_t used = has_started_ ? memory_.measure(list_descendants(roots), limit) : 0;
    if (used > limit) {
      std::string message =
          fmt::format("ran out of memory: used {} but requested {}; submit the job with a larger --memory",
                      text::format_size(static_cast<double>(used)),
                      text::format_size(static_cast<double>(launch_.memory_limit)));
      if (kill_time_ && *kill_time_ > now) output_.note("the job " + message);
      decide(Cause::OUT_OF_MEMORY, message, 128 + SIGKILL);
      stop_processes(0);
    }
  }
  if (is_decided()) return;
  if (const auto& failure = output_.failure()) {
    fail(*failure, 1);
  } else if (launch_.time_limit_ms > 0 && now - started_ >= bounded_ms(launch_.time_limit_ms)) {
    std::chrono::milliseconds limit(launch_.time_limit_ms);
    decide(Cause::TIME_LIMIT, fmt::format("reached its time limit of {}", text::format_limit(limit)));
    stop_processes(launch_.grace_ms);
  } else if (auto reason = peers_.check_agent()) {
    decide(Cause::NODE_LOST, *reason);
    stop_processes(launch_.grace_ms);
  }
}

void TaskSupervisor::check_limit_signal() {
  bool has_command = !running_.empty() || peers_.was_attached();
  if (!launch_.slurm || launch_.time_limit_ms == 0 || !has_command || is_decided()) return;
  slurm::LimitSignal& signal = launch_.slurm->signal;
  // The script needs a moment to install its handler, even if its time limit is shorter than the lead.
  Milliseconds due = std::max(bounded_ms(launch_.time_limit_ms) - bounded_ms(signal.lead_ms), kIdleInterval);
  if (signal.number != 0 && Clock::now() - started_ >= due)
    send_signal(std::exchange(signal.number, 0) | (signal.is_for_script ? 0 : kSignalForSteps));
}

void TaskSupervisor::check_cgroup_memory() {
  if (is_decided() || launch_.memory_limit == 0 || !cgroup_ || !cgroup_->ran_out_of_memory()) return;
  decide(
      Cause::OUT_OF_MEMORY,
      fmt::format("ran out of memory: used more than the requested {}; submit the job with a larger --memory",
                  text::format_size(static_cast<double>(launch_.memory_limit))),
      128 + SIGKILL);
  stop_processes(0);
}

void TaskSupervisor::check_session() {
  if (!attach_deadline_ || is_decided()) return;
  if (peers_.was_attached()) {
    if (!peers_.attached().empty()) return;
    handle_requests();  // A supervisor sends its last ones before it releases its lock.
    if (peers_.has_session_exited())
      decide(Cause::EXITED, describe_exit(0), 0);
    else
      decide(Cause::EXITED, "lost its interactive session before the command had exited", 128 + SIGHUP);
  } else if (Clock::now() >= *attach_deadline_) {
    fail(fmt::format("no command attached to the interactive job within {} s", kAttachTimeout.count()), 1);
  }
}

void TaskSupervisor::check_leftovers() {
  if (!has_children_) return;
  auto now = Clock::now();
  if (!kill_time_ && leftover_deadline_ && now >= *leftover_deadline_) {
    output_.note("the command has exited; stopping the processes that it left running");
    stop_processes(launch_.grace_ms);
  }
  if (!kill_time_ || now < *kill_time_) return;
  signal_descendants({SIGKILL});
  if (now - *kill_time_ >= kUnkillableDelay && !std::exchange(has_noted_unkillable_, true))
    output_.note(
        "waiting for processes that did not exit after SIGKILL; they may hang in a driver or file system");
}

void TaskSupervisor::decide(Cause cause, std::string message, int status) {
  if (is_decided()) return;
  // As with Slurm, the output file names a limit that has ended the script.
  if (launch_.slurm && (cause == Cause::TIME_LIMIT || cause == Cause::OUT_OF_MEMORY))
    output_.note("the job " + message);
  result_ = {cause, status, std::move(message)};
}

void TaskSupervisor::fail(const std::string& message, int status) {
  decide(Cause::EXITED, message, status);
  output_.note(message);
  stop_processes(launch_.grace_ms);
}

void TaskSupervisor::shut_down(std::int64_t max_grace_ms) {
  decide(has_started_ ? Cause::NODE_LOST : Cause::NOT_STARTED, "the node was shut down");
  stop_processes(std::min(max_grace_ms, launch_.grace_ms));
}

void TaskSupervisor::stop_processes(std::int64_t grace_ms) {
  Clock::time_point time = Clock::now() + bounded_ms(grace_ms);
  if (!kill_time_ && has_children_ && grace_ms > 0) signal_descendants({SIGTERM, SIGCONT});
  kill_time_ = std::min(time, kill_time_.value_or(time));
}

void TaskSupervisor::retire_upload() {
  auto kept = [this] {
    FileAccessAs as_owner(launch_.account);
    return retire_work_directory(launch_.tree_parent, launch_.owner_directory);
  }();
  if (kept) {
    if (!kept->empty()) output_.note(fmt::format("on node {}, {}", launch_.node_name, *kept));
    return;
  }
  std::string problem =
      fmt::format("the files that it has written remain in {}{} on node {}: {}", launch_.tree_parent,
                  kWorkDirectory, launch_.node_name, kept.error().message);
  output_.note(problem);
  if (result_.cause == Cause::EXITED && result_.status == 0) result_ = {Cause::EXITED, 1, problem};
}

void TaskSupervisor::clean_up() {
  release_environment(launch_);
  if (cgroup_) cgroup_->remove();
  if (launch_.tree.empty() && !launch_.slurm) return;
  FileAccessAs as_owner(launch_.account);
  remove_tree(launch_.tree_parent + kSlurmDirectory);
  if (!launch_.owner_directory.empty()) ::rmdir(launch_.tree_parent.c_str());
}

void TaskSupervisor::finish() {
  output_.drain();
  peers_.end_attached(kill_time_.value_or(Clock::now()));
  if (exit_) {
    bool has_failed = exit_->wait_status != 0;
    if (result_.status < 0) result_.status = shell_status(exit_->wait_status);
    if (result_.message.empty()) {
      std::int64_t rank = launch_.first_rank + static_cast<std::int64_t>(exit_->process);
      if (has_failed && launch_.first_rank >= 0) result_.message = fmt::format("rank {} ", rank);
      result_.message += describe_exit(exit_->wait_status);
    }
    if (has_failed && launch_.keeps_last_lines) result_.last_lines = output_.last_lines(exit_->process);
  }
  if (result_.message.empty() && !launch_.only_holds_node)
    result_.message = "was stopped while no command was running";
  if (const auto& failure = output_.failure(); failure && *failure != result_.message) {
    output_.note(*failure);
    if (result_.cause == Cause::EXITED && result_.status == 0) result_ = {Cause::EXITED, 1, *failure};
  }
  if (kill_time_ || peers_.was_attached()) remove_containers(launch_);
  if (!launch_.tree.empty()) retire_upload();
  result_.duration_ms = std::chrono::duration_cast<Milliseconds>(Clock::now() - started_).count();
  output_.log().close();
  peers_.read_requests();
  result_.use = use_.finish(peers_.detached_cpu_ms());
  clean_up();
  (void)write_result(launch_.directory, result_);  // Without a result, the agent reports the task as lost.
}

}  // namespace troupe::node_tasks
