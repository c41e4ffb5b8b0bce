#include "troupe/program.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <mutex>
#include <optional>

#include "core/os/fd.h"
#include "core/os/memory_use.h"
#include "core/os/process.h"
#include "troupe/errors.h"

namespace troupe {
namespace {

using Clock = std::chrono::steady_clock;

// The children of this process that belong to somebody: what else appears was left behind.
class Kept {
 public:
  static Kept& all() {
    static Kept kept;
    return kept;
  }
  // Under the lock, or a sweep would take the new child for one that was left behind.
  Result<pid_t> start(const SpawnOptions& options) {
    std::lock_guard hold(mutex_);
    if (own_.empty()) others_ = any_children() ? children_of_this_process() : std::vector<pid_t>();
    auto pid = spawn_process(options);
    if (pid) own_.push_back(*pid);
    return pid;
  }
  // One has ended: kills what nobody owns. True when there was something.
  bool sweep(pid_t ended) {
    std::lock_guard hold(mutex_);
    std::erase(own_, ended);
    bool found = false;
    if (any_children()) {
      std::vector<pid_t> keep = own_;
      keep.insert(keep.end(), others_.begin(), others_.end());
      for (pid_t child : children_of_this_process()) {
        // What this process itself has started otherwise shares its group; programs and their children have
        // others.
        pid_t group = ::getpgid(child);
        bool is_anothers = std::find(own_.begin(), own_.end(), group) != own_.end();
        if (group == ::getpgrp() || is_anothers) keep.push_back(child);
        bool known = std::find(keep.begin(), keep.end(), child) != keep.end();
        found |= !known && ::waitpid(child, nullptr, WNOHANG) == 0;  // else it had ended too
      }
      if (found) kill_children_except(keep);
    }
    return found;
  }

 private:
  Kept() { ::prctl(PR_SET_CHILD_SUBREAPER, 1); }
  static bool any_children() {
    siginfo_t info{};
    return ::waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0;
  }

  std::mutex mutex_;
  std::vector<pid_t> own_, others_;
};

std::string path_of(const ProgramOptions& options) {
  const std::string& name = options.command.front();
  // As a shell that was started there would.
  std::string from = name.find('/') != name.npos && name[0] != '/' && !options.folder.empty()
                         ? options.folder + "/" + name
                         : name;
  auto path = find_program(from);
  if (!path) throw_failure(path.error());
  return std::filesystem::absolute(*path).string();  // it is started from the folder
}

}  // namespace

struct ChildProgram::State {
  pid_t pid = -1;
  UniqueFd output, process;  // the second: readable when it has ended
  UniqueFd output_writer;    // While it is open, the program's exit causes one wakeup instead of two.
  std::chrono::milliseconds grace;
  std::optional<Clock::time_point> kill_at;
  std::optional<int> own_status;   // the program's; others of its group may be ending yet
  std::optional<int> wait_status;  // the same, when all is over
  bool left_others = false;

  void reap_program() {
    int status = 0;
    while (::waitpid(pid, &status, 0) < 0 && errno == EINTR) {
    }
    own_status = status;
  }
  void reap() {
    if (!own_status) reap_program();
    left_others = Kept::all().sweep(pid);
    wait_status = own_status;
  }
  // A shell may be gone before the program that it ran has saved its work.
  bool others_are_ending() {
    if (!kill_at || Clock::now() >= *kill_at) return false;
    if (!own_status) reap_program();
    process.reset();
    while (::waitpid(-pid, nullptr, WNOHANG) > 0) {
    }
    return ::kill(-pid, 0) == 0;
  }
  // False: nothing more will come.
  bool read(const OnOutput& on_output) {
    char bytes[1 << 16];
    errno = 0;
    ssize_t n = ::read(output.get(), bytes, sizeof bytes);
    if (n < 0) return errno == EINTR;
    if (n > 0 && on_output) on_output({bytes, static_cast<std::size_t>(n)});
    return n > 0;
  }
};

ChildProgram::ChildProgram(const ProgramOptions& options) : state_(std::make_unique<State>()) {
  if (options.command.empty())
    throw_failure(Error(ErrorKind::invalid_argument, "ProgramOptions::command is empty"));
  SpawnOptions spawn;
  spawn.executable = path_of(options);
  spawn.arguments = options.command;
  spawn.environment = overlay_environment(options.environment, {});
  spawn.directory = options.folder;
  spawn.death_signal = options.ends_with_thread ? SIGKILL : 0;
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) throw_failure(system_error(errno, "cannot create a pipe"));
  state_->output = UniqueFd(ends[0]);
  UniqueFd out(ends[1]);
  ::fcntl(ends[0], F_SETFL, O_NONBLOCK);
  UniqueFd nothing(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  spawn.fds = {{nothing.get(), 0}, {out.get(), 1}, {out.get(), 2}};
  state_->grace = options.grace;
  auto pid = Kept::all().start(spawn);
  if (!pid) throw_failure(pid.error());
  state_->pid = *pid;
  state_->process = UniqueFd(static_cast<int>(::syscall(SYS_pidfd_open, *pid, 0)));
  if (state_->process) state_->output_writer = std::move(out);
}

ChildProgram::~ChildProgram() {
  if (state_->wait_status) return;
  ::kill(-state_->pid, SIGKILL);
  state_->reap();
}

bool ChildProgram::runs(std::chrono::milliseconds limit, const OnOutput& on_output) {
  State& state = *state_;
  if (state.wait_status) return false;
  if (state.kill_at) {
    auto left = std::chrono::ceil<std::chrono::milliseconds>(*state.kill_at - Clock::now());
    if (left.count() <= 0) ::kill(-state.pid, SIGKILL);
    limit = std::min(limit, std::max(left, std::chrono::milliseconds(1)));
  }
  // Without a pidfd (a kernel that refuses them) its end is looked for now and then.
  if (!state.process) limit = std::min(limit, std::chrono::milliseconds(20));
  pollfd waits[2] = {{state.output.get(), POLLIN, 0}, {state.process.get(), POLLIN, 0}};
  int ready = ::poll(waits, 2, static_cast<int>(limit.count()));
  if (ready < 0) return true;
  if (waits[0].revents != 0 && !state.read(on_output) && errno != EAGAIN) {
    // It has closed its output, and may go on.
    state.output.reset();
  }
  if (state.process && waits[1].revents == 0) return true;
  siginfo_t info{};
  bool has_ended = state.own_status ||
                   (::waitid(P_PID, static_cast<id_t>(state.pid), &info, WEXITED | WNOHANG | WNOWAIT) == 0 &&
                    info.si_pid == state.pid);
  if (!has_ended || state.others_are_ending()) return true;
  state.reap();
  while (state.output && state.read(on_output)) {
  }
  return false;
}

void ChildProgram::end() { end(state_->grace); }

void ChildProgram::end(std::chrono::milliseconds grace) {
  if (state_->wait_status || state_->kill_at) return;
  ::kill(-state_->pid, grace.count() > 0 ? SIGTERM : SIGKILL);
  ::kill(-state_->pid, SIGCONT);
  state_->kill_at = Clock::now() + grace;
}

int ChildProgram::pid() const { return state_->pid; }
std::uint64_t ChildProgram::memory() const { return state_->own_status ? 0 : private_memory(state_->pid); }
int ChildProgram::status() const {
  int status = state_->wait_status.value_or(0);
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}
std::string ChildProgram::ending() const {
  return state_->wait_status ? describe_exit(*state_->wait_status) : "is still running";
}
bool ChildProgram::left_others_behind() const { return state_->left_others; }

}  // namespace troupe
