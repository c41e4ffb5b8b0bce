#include "tools/troupe/slurm/srun.h"

#include <fmt/core.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <deque>

#include "actors/support/checked.h"
#include "core/os/files.h"
#include "core/os/process_tree.h"
#include "core/text/strings.h"
#include "runtime/slurm/submitted_script.h"
#include "tools/troupe/slurm/step_channel.h"
#include "tools/troupe/slurm/step_orders.h"
#include "tools/troupe/slurm/step_output.h"

namespace troupe::tools {
namespace {

constexpr int kStepCheckMs = 200;
constexpr std::chrono::seconds kStepKillDelay(10);

class RunningStep {
 public:
  RunningStep(const Allocation& allocation, const StepRequest& request, const StepReservation& step)
      : allocation_(allocation), request_(request), step_(step), output_(allocation, request, step) {
    for (const StepNode& node : step.plan)
      nodes_.push_back({StepChannel(node.rank, allocation.nodes[node.rank]), node.tasks.size()});
  }

  int run() {
    // No task starts before all nodes have answered, and until then, signals end this process.
    while (!are_all_ready()) exchange();
    sigset_t signals = block_step_signals();
    signals_.reset(::signalfd(-1, &signals, SFD_NONBLOCK | SFD_CLOEXEC));
    for (std::size_t index = 0; index < nodes_.size(); ++index)
      nodes_[index].channel.send(step_orders(allocation_, request_, step_, index));
    if (request_.has_input) input_.reset(::dup(STDIN_FILENO));
    if (!input_) broadcast({FrameType::input});
    while (std::ranges::any_of(nodes_, [](const Node& node) { return node.running > 0; })) {
      exchange();
      pass_on_signals();
      check_deadlines();
    }
    for (Node& node : nodes_) node.channel.finish();
    return status_;
  }

 private:
  using Clock = std::chrono::steady_clock;
  struct Node {
    StepChannel channel;
    std::size_t running = 0;
    bool is_ready = false;
  };

  bool are_all_ready() const {
    return std::ranges::all_of(nodes_, [](const Node& node) { return node.is_ready || node.running == 0; });
  }

  void broadcast(const Frame& frame) {
    for (Node& node : nodes_) node.channel.send(encode_frame(frame));
  }

  void exchange() {
    std::vector<pollfd> waits = {{are_all_ready() ? input_.get() : -1, POLLIN, 0},
                                 {signals_.get(), POLLIN, 0}};
    for (const Node& node : nodes_) node.channel.add_waits(waits);
    ::poll(waits.data(), waits.size(), kStepCheckMs);
    if (waits.front().revents != 0) pass_on_input();
    for (Node& node : nodes_) {
      for (const Frame& frame : node.channel.exchange()) handle(node, frame);
      if (node.running > 0 && !node.channel.is_open()) node.channel.fail();
    }
  }

  void pass_on_input() {
    std::string bytes = read_chunk(input_);
    if (bytes.empty() && input_) return;
    broadcast({FrameType::input, request_.input_task.value_or(kAllTasks), std::move(bytes)});
    for (Node& node : nodes_) node.is_ready = false;
  }

  void handle(Node& node, const Frame& frame) {
    if (frame.type == FrameType::ready)
      node.is_ready = true;
    else if (frame.type == FrameType::exit)
      handle_exit(node, frame.number, std::stoi(frame.bytes));
    else
      output_.write(frame.number, frame.type == FrameType::error, frame.bytes);
  }

  void handle_exit(Node& node, std::uint32_t task, int wait_status) {
    --node.running;
    output_.finish(task);
    status_ = std::max(status_, shell_status(wait_status));
    if (request_.wait_seconds > 0 && !stop_time_)
      stop_time_ = Clock::now() + std::chrono::seconds(request_.wait_seconds);
    if (wait_status == 0) return;
    fmt::print(stderr, "srun: error: {}: task {}: {}\n", node.channel.node(), task,
               WIFEXITED(wait_status) ? fmt::format("Exited with exit code {}", WEXITSTATUS(wait_status))
                                      : ::strsignal(WTERMSIG(wait_status)));
    if (request_.kills_on_bad_exit) stop_time_ = Clock::now();
  }

  void check_deadlines() {
    auto now = Clock::now();
    if (stop_time_ && now >= *stop_time_ && !kill_time_) {
      broadcast({FrameType::signal, SIGTERM});
      kill_time_ = now + kStepKillDelay;
    }
    if (!kill_time_ || now < *kill_time_) return;
    broadcast({FrameType::signal, SIGKILL});
    kill_time_ = Clock::time_point::max();
  }

  void pass_on_signals() {
    for (signalfd_siginfo info{}; ::read(signals_.get(), &info, sizeof info) == sizeof info;) {
      // The job's supervisors, which lead the sessions, send SIGTERM to the tasks themselves.
      if (info.ssi_signo == SIGTERM && static_cast<pid_t>(info.ssi_pid) == ::getsid(0)) continue;
      // This is the directive --signal (runtime/supervisor/slurm_directory.h).
      bool is_wrapped = info.ssi_signo == SIGURG && info.ssi_code == SI_QUEUE;
      broadcast({FrameType::signal, is_wrapped ? static_cast<std::uint32_t>(info.ssi_int) : info.ssi_signo});
    }
  }

  const Allocation& allocation_;
  const StepRequest& request_;
  const StepReservation& step_;
  StepOutput output_;
  std::deque<Node> nodes_;
  UniqueFd signals_;
  UniqueFd input_;
  int status_ = 0;
  std::optional<Clock::time_point> stop_time_, kill_time_;
};

void restore_allocation_variables(const std::string& directory) {
  Result<std::string> entries = read_file(directory + slurm::kAllocationFile);
  for (const std::string& entry : text::split(entries ? *entries : "", '\0')) {
    std::size_t equals = entry.find('=');
    ::setenv(entry.substr(0, equals).c_str(), entry.substr(equals + 1).c_str(), /*overwrite=*/0);
  }
}

}  // namespace

int run_srun(const std::vector<std::string>& words) {
  std::string directory = environment_value(slurm::kDirectoryVariable);
  restore_allocation_variables(directory);
  std::vector<std::string> environment = overlay_environment({}, {});
  Allocation allocation = read_allocation(environment);
  StepRequest request = read_step_request(words, environment);
  complete_step_request(allocation, request);
  for (const std::string& note : request.notes)
    if (!request.is_quiet) fmt::print(stderr, "srun: Warning: {}\n", note);
  StepReservation step = reserve_step(directory, allocation, request);
  return RunningStep(allocation, request, step).run();
}

}  // namespace troupe::tools
