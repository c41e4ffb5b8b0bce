#include "runtime/worker/zygote.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <vector>

#include "core/auth/proof.h"
#include "core/base/fault_point.h"
#include "core/os/fd.h"
#include "core/os/process.h"
#include "core/os/process_tree.h"
#include "core/os/socket_message.h"
#include "runtime/environment/description.h"
#include "runtime/worker/actor_variables.h"
#include "runtime/worker/entropy.h"
#include "runtime/worker/interpreter.h"
#include "runtime/worker/strays.h"
#include "runtime/worker/templates.h"
#include "runtime/worker/thread_libraries.h"

namespace troupe {
namespace {

constexpr const char* kThreads = "OMP_NUM_THREADS";
constexpr int kReapIntervalMs = 100;

using zygote::Notice;
using zygote::Request;

FaultPoint fork_fails("zygote.fork.fail"), child_starves("zygote.child.starve");

// Where the process started, because main may change the directory before it creates the Runtime.
const std::string initial_directory = [] {
  std::error_code ignored;
  return std::filesystem::current_path(ignored).string();
}();

class Zygote {
 public:
  Zygote(int socket, std::string program) : socket_(socket), program_(std::move(program)) {}

  std::optional<WorkerStart> run() {
    int flags = ::fcntl(socket_, F_GETFD);
    if (flags < 0) ::_exit(2);
    ::fcntl(socket_, F_SETFD, flags | FD_CLOEXEC);
    become_subreaper();  // what workers leave behind comes to us
    // If the system itself runs out of memory: workers before agents, heads and stores.
    std::ofstream("/proc/self/oom_score_adj") << 500;
    if (auto refusal = zygote::prepare_template()) {
      is_template_ = true;
      if (!refusal->empty()) {
        say({.what = Notice::threads}, *refusal);
        ::_exit(0);
      }
      prepare_proofs();
    } else if (program_.empty()) {
      bool drew_entropy = interpreter() == nullptr && entropy::was_drawn();  // before OpenSSL may draw some
      prepare_proofs();
      int threads = threads_of_this_process();
      cannot_fork_ = threads > 1 || drew_entropy;
      // The agent's launcher, which otherwise takes over, cannot run in a container.
      if (cannot_fork_ && std::getenv(kImageDirectoryVariable) == nullptr) {
        Notice notice;
        notice.what = Notice::threads;
        notice.number = threads;
        say(notice);
        ::_exit(0);
      }
      threads_are_fixed_ = std::getenv(kThreads) == nullptr && zygote::has_thread_library();
    }
    read_arguments();
    sigset_t child;
    sigemptyset(&child);
    sigaddset(&child, SIGCHLD);
    ::sigprocmask(SIG_BLOCK, &child, &mask_);
    ended_ = ::signalfd(-1, &child, SFD_NONBLOCK | SFD_CLOEXEC);
    say({});
    for (;;) {
      std::vector<pollfd> waits = {{socket_, POLLIN, 0}, {ended_, POLLIN, 0}};
      templates_.add_waits(waits);
      // Another thread may take SIGCHLD.
      bool polls = cannot_fork_ || templates_.is_any_loading();
      if (::poll(waits.data(), waits.size(), polls ? kReapIntervalMs : -1) < 0 && errno != EINTR) ::_exit(2);
      templates_.serve();
      if (waits[1].revents != 0 || cannot_fork_) reap();
      while (auto request = templates_.take_returned()) {
        start(request->token, request->text, request->fds);
        if (start_) return std::move(start_);
      }
      while (waits[0].revents != 0 && receive()) {
        if (start_) return std::move(start_);
      }
    }
  }

 private:
  // One message; false when none is there. Ends the process when the agent is gone.
  bool receive() {
    std::vector<UniqueFd> fds;
    ssize_t n = receive_with_descriptors(socket_, std::as_writable_bytes(std::span(buffer_)), fds,
                                         zygote::kFds, MSG_DONTWAIT);
    if (n < 0 && (errno == EAGAIN || errno == EINTR)) return false;
    if (n <= 0) end();
    Request request;
    if (static_cast<std::size_t>(n) >= sizeof request) {
      std::memcpy(&request, buffer_, sizeof request);
      std::string_view text(buffer_ + sizeof request, static_cast<std::size_t>(n) - sizeof request);
      if (request.what == Request::kill)
        kill_group(request.pid);
      else if (request.what == Request::start && (is_template_ || !templates_.take(request.token, text, fds)))
        start(request.token, text, fds);
    }
    return true;
  }

  void start(std::uint64_t token, std::string_view text, std::vector<UniqueFd>& fds) {
    if (fds.size() < zygote::kFds)
      return failed(token, Error(ErrorKind::resource_exhausted, "no file descriptors are available"), EMFILE);
    if (auto known = WorkerStart::check_format(text); !known) return failed(token, known.error(), EINVAL);
    if (fork_fails.fires()) return failed(token, fork_error(EAGAIN, "cannot fork a worker"), EAGAIN);
    if (!program_.empty() || cannot_fork_ || needs_new_process(text)) return execute(token, text, fds);
    bool starves = child_starves.fires();
    // Parsed only in the child: the parent has more to fork.
    SpawnOptions options;
    options.death_signal = SIGKILL;
    auto pid = fork_process(options, "cannot fork a worker");
    if (!pid) return failed(token, pid.error(), pid.error().error_number);
    if (*pid != 0) return started(token, *pid, text);
    if (starves) leave_no_descriptors();
    become_worker(text, fds);
  }

  // Only a new process reads again the variables that libraries read when they load, such as OMP_NUM_THREADS.
  bool needs_new_process(std::string_view text) const {
    auto start = WorkerStart::decode(text);
    if (start) erase_variable(start->variables, kPreloadVariable);
    return start && !is_template_ &&
           (!start->variables.empty() || (threads_are_fixed_ && start->threads > 0));
  }

  static void leave_no_descriptors() {
    rlimit limit{};
    ::getrlimit(RLIMIT_NOFILE, &limit);
    limit.rlim_cur = STDERR_FILENO + 1;
    ::setrlimit(RLIMIT_NOFILE, &limit);
  }

  void become_worker(std::string_view text, std::vector<UniqueFd>& fds) {
    ::dup2(fds[1].get(), STDOUT_FILENO);
    ::dup2(fds[2].get(), STDERR_FILENO);
    for (int fd : {socket_, ended_}) ::close(fd);
    ::sigprocmask(SIG_SETMASK, &mask_, nullptr);
    auto start = WorkerStart::decode(text);
    if (!start) ::_exit(2);
    start->channel_fd = fds[0].release();
    ::setenv("TROUPE_PROCESS", std::to_string(start->process).c_str(), 1);
    if (start->set_devices) ::setenv("CUDA_VISIBLE_DEVICES", start->devices.c_str(), 1);
    if (start->threads > 0) ::setenv(kThreads, std::to_string(start->threads).c_str(), 0);
    for (const std::string& entry : start->variables) {
      std::size_t equals = entry.find('=');
      ::setenv(entry.substr(0, equals).c_str(), entry.substr(equals + 1).c_str(), 1);
    }
    ::unsetenv(kPreloadVariable);
    start_ = std::move(*start);
  }

  SpawnOptions new_process() const {
    SpawnOptions options;
    options.executable = program_;
    options.arguments = arguments_;
    if (program_.empty()) {
      options.executable = own_executable();
      std::error_code missing;
      if (!std::filesystem::equivalent(options.executable, "/proc/self/exe", missing))
        options.executable = "/proc/self/exe";
      options.arguments.insert(options.arguments.begin(), program_arg0_);
      options.directory = initial_directory;
    }
    options.death_signal = SIGKILL;
    return options;
  }

  void execute(std::uint64_t token, std::string_view text, const std::vector<UniqueFd>& fds) {
    auto start = WorkerStart::decode(text);
    if (!start) return failed(token, start.error(), EINVAL);
    start->channel_fd = STDERR_FILENO + 1;
    SpawnOptions options = new_process();
    std::vector<std::string> more = {std::string(kRoleVariable) + "=worker",
                                     std::string(kWorkerVariable) + "=" + start->encode()};
    more.push_back("TROUPE_PROCESS=" + std::to_string(start->process));
    if (start->set_devices) more.push_back("CUDA_VISIBLE_DEVICES=" + start->devices);
    if (start->threads > 0 && std::getenv(kThreads) == nullptr)
      more.push_back(std::string(kThreads) + "=" + std::to_string(start->threads));
    more.insert(more.end(), start->variables.begin(), start->variables.end());
    options.environment = overlay_environment(more, {kPreloadVariable});
    options.fds = {
        {fds[1].get(), STDOUT_FILENO}, {fds[2].get(), STDERR_FILENO}, {fds[0].get(), start->channel_fd}};
    auto pid = spawn_process(options);
    if (!pid) return failed(token, pid.error(), 0);
    started(token, *pid, text);
  }

  void started(std::uint64_t token, pid_t pid, std::string_view text) {
    children_.push_back(pid);
    if (interpreter() != nullptr) {
      if (auto start = WorkerStart::decode(text)) process_ids_[pid] = start->process;
    }
    Notice notice;
    notice.what = Notice::started;
    notice.pid = pid;
    notice.token = token;
    say(notice);
  }

  void failed(std::uint64_t token, const Error& error, int number) {
    Notice notice;
    notice.what = Notice::failed;
    notice.token = token;
    notice.number = number;
    notice.kind = static_cast<std::int32_t>(error.kind);
    say(notice, error.message);
  }

  void say(const Notice& notice, std::string_view text = {}) {
    char bytes[sizeof notice + 1024];
    std::memcpy(bytes, &notice, sizeof notice);
    std::size_t more = std::min<std::size_t>(text.size(), 1024);
    if (more > 0) std::memcpy(bytes + sizeof notice, text.data(), more);
    while (::send(socket_, bytes, sizeof notice + more, MSG_NOSIGNAL) < 0 && errno == EINTR) {
    }
  }

  void kill_group(pid_t pid) {
    if (std::find(children_.begin(), children_.end(), pid) == children_.end()) return templates_.kill(pid);
    if (interpreter() != nullptr) zygote::kill_descendants(pid);
    ::kill(-pid, SIGKILL);
    ::kill(pid, SIGKILL);  // it may not have made its group yet
  }

  // Tells of each child that has ended, after the rest of its group was killed. What it is not parent of is
  // reaped silently.
  void reap() {
    signalfd_siginfo info;
    while (::read(ended_, &info, sizeof info) > 0) {
    }
    for (;;) {
      siginfo_t child{};
      if (::waitid(P_ALL, 0, &child, WEXITED | WNOHANG | WNOWAIT) != 0 || child.si_pid == 0) return;
      auto at = std::find(children_.begin(), children_.end(), child.si_pid);
      // While it is not reaped its number names no other process or group.
      if (at != children_.end()) ::kill(-child.si_pid, SIGKILL);
      int status = 0;
      ::waitpid(child.si_pid, &status, 0);
      if (at == children_.end()) {
        templates_.on_reaped(child.si_pid, status);
        continue;
      }
      *at = children_.back();
      children_.pop_back();
      if (auto id = process_ids_.extract(child.si_pid)) zygote::kill_strays(id.mapped(), children_);
      Notice notice;
      notice.what = Notice::ended;
      notice.pid = child.si_pid;
      notice.number = status;
      say(notice);
    }
  }

  [[noreturn]] void end() {
    for (pid_t pid : children_) {
      ::kill(-pid, SIGKILL);
      ::kill(pid, SIGKILL);
    }
    kill_children_except({});
    ::_exit(0);
  }

  void read_arguments() {
    std::ifstream in("/proc/self/cmdline");
    std::getline(in, program_arg0_, '\0');
    for (std::string argument; std::getline(in, argument, '\0');) arguments_.push_back(argument);
  }

  int socket_;
  std::string program_, program_arg0_;
  std::vector<std::string> arguments_;
  bool threads_are_fixed_ = false;  // a library has already chosen its number of threads
  bool cannot_fork_ = false;
  bool is_template_ = false;
  int ended_ = -1;
  sigset_t mask_;
  std::vector<pid_t> children_;
  std::map<pid_t, std::uint64_t> process_ids_;  // Of the children, if they run an interpreter.
  zygote::Templates templates_{[this] { return new_process(); },
                               [this](const Notice& notice, std::string_view text) { say(notice, text); }};
  std::optional<WorkerStart> start_;
  alignas(8) char buffer_[zygote::kLongest];
};

}  // namespace

std::optional<WorkerStart> run_zygote(int socket, const std::string& program) {
  // On the heap of the zygote, so that a forked child's stack does not carry it.
  auto loop = std::make_unique<Zygote>(socket, program);
  return loop->run();
}

}  // namespace troupe
