#include "troupe/program.h"
#include "actors/support/checked.h"
#include "core/os/child_process.h"
#include "core/os/process_tree.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <mutex>
#include <optional>

#include "core/os/memory_use.h"

namespace troupe {
namespace {

using Clock = std::chrono::steady_clock;

// Tracks the children of this process that have an owner. Any other child is an orphan.
class OwnedChildren {
 public:
  static OwnedChildren& all() {
    static OwnedChildren children;
    return children;
  }
  // Holds the lock, so that sweep() does not mistake the new child for an orphan.
  Result<ChildProcess> start(const SpawnOptions& options) {
    std::lock_guard hold(mutex_);
    if (own_.empty()) others_ = has_children() ? children_of_this_process() : std::vector<pid_t>();
    auto child = ChildProcess::spawn(options);
    if (child) own_.push_back(child->pid());
    return child;
  }
  // Kills the orphans after a program has exited. Returns whether there were any.
  bool sweep(pid_t ended) {
    std::lock_guard hold(mutex_);
    std::erase(own_, ended);
    bool found = false;
    if (has_children()) {
      std::vector<pid_t> keep = own_;
      keep.insert(keep.end(), others_.begin(), others_.end());
      for (pid_t child : children_of_this_process()) {
        // Children that this process has started in other ways share its process group. Programs and their
        // descendants have other groups.
        pid_t group = ::getpgid(child);
        bool is_anothers = std::find(own_.begin(), own_.end(), group) != own_.end();
        if (group == ::getpgrp() || is_anothers) keep.push_back(child);
        bool known = std::find(keep.begin(), keep.end(), child) != keep.end();
        found |= !known && !reap_child(child);  // Exited children do not count.
      }
      if (found) kill_children_except(keep);
    }
    return found;
  }

 private:
  OwnedChildren() { become_subreaper(); }

  std::mutex mutex_;
  std::vector<pid_t> own_, others_;
};

std::string path_of(const ProgramOptions& options) {
  const std::string& name = options.command.front();
  // Resolves the name as a shell in the working directory would.
  std::string from = name.find('/') != name.npos && name[0] != '/' && !options.folder.empty()
                         ? options.folder + "/" + name
                         : name;
  auto path = find_program(from);
  if (!path) throw_failure(path.error());
  return std::filesystem::absolute(*path).string();  // The child has another working directory.
}

}  // namespace

struct ChildProgram::State {
  ChildProcess child;
  UniqueFd output;
  UniqueFd output_writer;  // While it is open, the program's exit causes one wakeup instead of two.
  std::chrono::milliseconds grace;
  std::optional<Clock::time_point> kill_at = {};
  bool has_exited = false;              // Other processes of its group may still be running.
  std::optional<int> wait_status = {};  // It is set when they have exited too.
  bool left_others = false;

  void finish() {
    left_others = OwnedChildren::all().sweep(child.pid());
    wait_status = child.poll();
  }
  // A shell may exit before the program that it ran has saved its work.
  bool others_are_exiting() const {
    if (!kill_at || Clock::now() >= *kill_at) return false;
    while (::waitpid(-child.pid(), nullptr, WNOHANG) > 0) {
    }
    return ::kill(-child.pid(), 0) == 0;
  }
  // Returns false if no output is available.
  bool read(const OnOutput& on_output) {
    char bytes[1 << 16];
    errno = 0;
    ssize_t n = ::read(output.get(), bytes, sizeof bytes);
    if (n < 0) return errno == EINTR;
    if (n > 0 && on_output) on_output({bytes, static_cast<std::size_t>(n)});
    return n > 0;
  }
};

ChildProgram::ChildProgram(const ProgramOptions& options) {
  if (options.command.empty())
    throw_failure(Error(ErrorKind::invalid_argument, "ProgramOptions::command is empty"));
  SpawnOptions spawn;
  spawn.executable = path_of(options);
  spawn.arguments = options.command;
  spawn.environment = overlay_environment(options.environment, {});
  spawn.directory = options.folder;
  spawn.death_signal = options.ends_with_thread ? SIGKILL : 0;
  Pipe pipe = checked(open_pipe());
  ::fcntl(pipe.reader.get(), F_SETFL, O_NONBLOCK);
  UniqueFd nothing(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  spawn.fds = {{nothing.get(), 0}, {pipe.writer.get(), 1}, {pipe.writer.get(), 2}};
  state_ = std::make_unique<State>(
      State{checked(OwnedChildren::all().start(spawn)), std::move(pipe.reader), {}, options.grace});
  if (state_->child.exit_descriptor() >= 0) state_->output_writer = std::move(pipe.writer);
}

ChildProgram::~ChildProgram() {
  if (state_->wait_status) return;
  state_->child.signal(SIGKILL);
  state_->child.wait_for(ChildProcess::kKillTimeout);
  state_->finish();
}

bool ChildProgram::runs(std::chrono::milliseconds limit, const OnOutput& on_output) {
  State& state = *state_;
  if (state.wait_status) return false;
  if (state.kill_at) {
    auto left = std::chrono::ceil<std::chrono::milliseconds>(*state.kill_at - Clock::now());
    if (left.count() <= 0) state.child.signal(SIGKILL);
    limit = std::min(limit, std::max(left, std::chrono::milliseconds(1)));
  }
  // If the kernel provides no pidfd, the exit is detected by polling.
  int exit = state.has_exited ? -1 : state.child.exit_descriptor();
  if (exit < 0) limit = std::min(limit, std::chrono::milliseconds(20));
  pollfd waits[2] = {{state.output.get(), POLLIN, 0}, {exit, POLLIN, 0}};
  int ready = ::poll(waits, 2, static_cast<int>(limit.count()));
  if (ready < 0) return true;
  if (waits[0].revents != 0 && !state.read(on_output) && errno != EAGAIN) {
    // The program has closed its output, but may still be running.
    state.output.reset();
  }
  if (exit >= 0 && waits[1].revents == 0) return true;
  state.has_exited = state.child.poll().has_value();
  if (!state.has_exited || state.others_are_exiting()) return true;
  state.finish();
  while (state.output && state.read(on_output)) {
  }
  return false;
}

void ChildProgram::terminate() { terminate(state_->grace); }

void ChildProgram::terminate(std::chrono::milliseconds grace_period) {
  if (state_->wait_status || state_->kill_at) return;
  state_->child.signal(grace_period.count() > 0 ? SIGTERM : SIGKILL);
  state_->child.signal(SIGCONT);
  state_->kill_at = Clock::now() + grace_period;
}

int ChildProgram::pid() const { return state_->child.pid(); }
std::uint64_t ChildProgram::memory() const {
  return state_->has_exited ? 0 : private_memory(state_->child.pid());
}
int ChildProgram::status() const { return shell_status(state_->wait_status.value_or(0)); }
std::string ChildProgram::ending() const {
  return state_->wait_status ? describe_exit(*state_->wait_status) : "is still running";
}
bool ChildProgram::left_others_behind() const { return state_->left_others; }

}  // namespace troupe
