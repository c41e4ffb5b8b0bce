#include "tools/troupe/slurm/step_runner.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <fmt/ranges.h>
#include <poll.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <deque>
#include <filesystem>

#include "actors/support/checked.h"
#include "core/os/affinity.h"
#include "core/os/child_process.h"
#include "core/os/files.h"
#include "core/os/process_tree.h"
#include "core/text/strings.h"
#include "runtime/slurm/submitted_script.h"
#include "tools/troupe/slurm/step_frames.h"

namespace troupe::tools {
namespace {

constexpr int kCannotExecuteWaitStatus = 2 << 8;
// This is more than a pipe holds. A process that the task has left behind can keep writing to it.
// The tasks keep running while the head is away, until they have printed this much.
constexpr std::size_t kMaxUnsentBytes = 16 << 20;
constexpr int kMaxReadsAfterExit = 32;

// `indexes` is a list such as "0,1". A node that declares more CPUs than it has uses them several times.
template <class T>
std::vector<T> pick_slots(const std::vector<T>& all, const std::string& indexes) {
  std::vector<T> picked;
  for (int index : parse_cpu_list(indexes))
    if (!all.empty()) picked.push_back(all[static_cast<std::size_t>(index) % all.size()]);
  return picked;
}

// The paths of the task's own directories differ between the script's node and this one.
class NodePaths {
 public:
  explicit NodePaths(const std::vector<std::string>& environment = {}) {
    for (std::string name : {slurm::kDirectoryVariable, "TROUPE_PIP_ENVIRONMENT", "TROUPE_TMPDIR"}) {
      std::optional<std::filesystem::path> theirs = find_variable(environment, name);
      std::filesystem::path ours = environment_value(name.c_str());
      if (!theirs || theirs->empty() || ours.empty()) continue;
      // The copy of an uploaded working directory is next to that of the script.
      if (name == slurm::kDirectoryVariable)
        paths_.emplace_back(theirs->parent_path() / "", ours.parent_path() / "");
      else
        paths_.emplace_back(*theirs, ours);
    }
  }

  std::vector<std::string> translate(std::vector<std::string> words) const {
    for (const auto& [theirs, ours] : paths_) {
      for (std::string& word : words) {
        for (std::size_t at = 0; (at = word.find(theirs, at)) != std::string::npos; at += ours.size())
          word.replace(at, theirs.size(), ours);
      }
    }
    return words;
  }

 private:
  std::vector<std::pair<std::string, std::string>> paths_;
};

class StepRunner {
 public:
  int run() {
    ::fcntl(output_.get(), F_SETFL, O_NONBLOCK);
    send({FrameType::ready});
    while (is_connected_ &&
           (task_count_ == 0 || started_ < task_count_ || !tasks_.empty() || !unsent_.empty()))
      step();
    kill_children_except({});
    return is_connected_ ? 0 : 1;
  }

 private:
  struct Task {
    std::uint32_t id = 0;
    pid_t pid = 0;
    UniqueFd input;
    std::array<UniqueFd, 2> outputs;
    std::string pending_input;
  };

  void send(const Frame& frame) {
    unsent_.push_back(encode_frame(frame));
    unsent_bytes_ += unsent_.back().size();
  }

  void flush() {
    for (; !unsent_.empty(); unsent_.pop_front()) {
      unsent_bytes_ -= unsent_.front().size();
      write_pending(output_, unsent_.front());
      unsent_bytes_ += unsent_.front().size();
      if (!unsent_.front().empty()) break;
    }
    is_connected_ = is_connected_ && output_ && !reader_.is_damaged();
  }

  void step() {
    std::vector<pollfd> waits = {{STDIN_FILENO, POLLIN, 0}, {watcher_.descriptor(), POLLIN, 0}};
    if (!unsent_.empty()) waits.push_back({output_.get(), POLLOUT, 0});
    bool takes_output = unsent_bytes_ < kMaxUnsentBytes;
    for (const Task& task : tasks_) {
      for (const UniqueFd& output : task.outputs)
        waits.push_back({takes_output ? output.get() : -1, POLLIN, 0});
      if (!task.pending_input.empty()) waits.push_back({task.input.get(), POLLOUT, 0});
    }
    ::poll(waits.data(), waits.size(), -1);
    if (waits.front().revents != 0 && !reader_.read_from(STDIN_FILENO)) is_connected_ = false;
    while (std::optional<Frame> frame = reader_.next()) handle(*frame);
    for (Task& task : tasks_) {
      write_pending(task.input, task.pending_input);
      if (takes_output) relay_output(task);
    }
    for (const ChildExit& exit : watcher_.take_events().exits) handle_exit(exit);
    auto has_input = [](const Task& task) { return !task.pending_input.empty(); };
    if (std::ranges::none_of(tasks_, has_input) && std::exchange(owes_ready_, false))
      send({FrameType::ready});
    flush();
  }

  bool relay_output(Task& task) {
    bool has_output = false;
    for (std::size_t stream = 0; stream < task.outputs.size(); ++stream) {
      std::string bytes = read_chunk(task.outputs[stream]);
      if (bytes.empty()) continue;
      send({stream == 0 ? FrameType::output : FrameType::error, task.id, std::move(bytes)});
      has_output = true;
    }
    return has_output;
  }

  void handle_exit(const ChildExit& exit) {
    auto task = std::ranges::find(tasks_, exit.pid, &Task::pid);
    if (task == tasks_.end()) return;
    int reads = 0;
    while (reads < kMaxReadsAfterExit && relay_output(*task)) ++reads;
    send({FrameType::exit, task->id, std::to_string(exit.wait_status)});
    tasks_.erase(task);
  }

  void handle(const Frame& frame) {
    if (frame.type == FrameType::environment) {
      set_environment(decode_list(frame.bytes));
    } else if (frame.type == FrameType::command) {
      command_ = paths_.translate(decode_list(frame.bytes));
      task_count_ = frame.number;
    } else if (frame.type == FrameType::signal) {
      signal_descendants({static_cast<int>(frame.number)});
    } else if (frame.type == FrameType::input) {
      deliver(frame);
    } else if (frame.type == FrameType::task) {
      ++started_;
      if (auto started = start(frame.number, decode_list(frame.bytes)); !started) {
        send({FrameType::error, frame.number, fmt::format("srun: error: {}\n", started.error().message)});
        send({FrameType::exit, frame.number, std::to_string(kCannotExecuteWaitStatus)});
      }
    }
  }

  void set_environment(const std::vector<std::string>& of_script) {
    paths_ = NodePaths(of_script);
    environment_ = paths_.translate(of_script);
    for (const char* name : {"TROUPE_TASK", "TROUPE_HEAD", "TROUPE_TOKEN", "TROUPE_HOME", "SLURM_JOB_GPUS"}) {
      if (const char* value = std::getenv(name)) replace_variable(environment_, name, value);
    }
    // As in Slurm, a step has a TMPDIR even if its --export leaves the variable out.
    if (find_variable(environment_, "TMPDIR").value_or("").empty()) {
      std::string own = environment_value("TROUPE_TMPDIR", environment_value("TMPDIR").c_str());
      replace_variable(environment_, "TMPDIR", own.empty() ? "/tmp" : own);
    }
  }

  void deliver(const Frame& frame) {
    owes_ready_ = true;
    for (Task& task : tasks_) {
      if (frame.bytes.empty()) task.input.reset();
      if (frame.number == kAllTasks || frame.number == task.id) task.pending_input += frame.bytes;
    }
  }

  Result<std::string> locate_program() const {
    const std::string& directory = command_.at(0);
    if (::chdir(directory.c_str()) != 0) {
      int number = errno;
      return system_error(number, "cannot enter the working directory " + directory);
    }
    if (auto path = find_variable(environment_, "PATH")) ::setenv("PATH", path->c_str(), 1);
    // Unlike a shell, srun also looks in the working directory.
    Result<std::string> program = find_program(command_.at(1));
    if (program) return program;
    Result<std::string> here = find_program("./" + command_.at(1));
    return here ? here : program;
  }

  Result<void> start(std::uint32_t id, const std::vector<std::string>& settings) {
    auto program = locate_program();
    if (!program) return program.error();
    SpawnOptions options{*program, {command_.begin() + 1, command_.end()}, environment_};
    options.death_signal = SIGKILL;
    if (!devices_.empty()) {
      std::string devices = fmt::to_string(fmt::join(pick_slots(devices_, settings.at(1)), ","));
      replace_variable(options.environment, "CUDA_VISIBLE_DEVICES", devices);
      if (!devices.empty()) replace_variable(options.environment, "SLURM_STEP_GPUS", devices);
    }
    for (std::size_t at = 2; at < settings.size(); ++at) {
      std::size_t equals = settings[at].find('=');
      replace_variable(options.environment, settings[at].substr(0, equals), settings[at].substr(equals + 1));
    }
    Task task{id};
    std::vector<UniqueFd> theirs;
    for (int stream = 0; stream < 3; ++stream) {
      auto pipe = open_pipe();
      if (!pipe) return pipe.error();
      UniqueFd& ours = stream == 0 ? task.input : task.outputs.at(static_cast<std::size_t>(stream) - 1);
      ours = std::move(stream == 0 ? pipe->writer : pipe->reader);
      ::fcntl(ours.get(), F_SETFL, O_NONBLOCK);
      theirs.push_back(std::move(stream == 0 ? pipe->reader : pipe->writer));
      options.fds.emplace_back(theirs.back().get(), stream);
    }
    run_on_cpus(pick_slots(cpus_, settings.at(0)));
    auto pid = spawn_process(options);
    run_on_cpus(cpus_);
    if (!pid) return pid.error();
    task.pid = *pid;
    tasks_.push_back(std::move(task));
    return {};
  }

  ProcessWatcher watcher_;
  FrameReader reader_;
  UniqueFd output_{::fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0)};
  std::deque<std::string> unsent_;
  std::size_t unsent_bytes_ = 0;
  NodePaths paths_;
  std::vector<int> cpus_ = own_cpus();
  std::vector<std::string> devices_ = text::split(environment_value("SLURM_JOB_GPUS"), ',');
  std::vector<std::string> environment_;
  std::vector<std::string> command_;
  std::vector<Task> tasks_;  // Those that are running.
  std::uint32_t task_count_ = 0;
  std::uint32_t started_ = 0;
  bool is_connected_ = true;
  bool owes_ready_ = false;
};

}  // namespace

int run_step_tasks() {
  ::prctl(PR_SET_NAME, "troupe-step");
  block_step_signals();
  // When a job is stopped, its attached commands also get SIGHUP, which would cut a task's grace period
  // short.
  std::signal(SIGHUP, SIG_IGN);
  become_subreaper();
  return StepRunner().run();
}

}  // namespace troupe::tools
