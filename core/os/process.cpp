#include "core/os/process.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <unordered_map>

#include "core/os/fd.h"

extern char** environ;

namespace troupe {
namespace {

bool is_entry_of(std::string_view entry, std::string_view name) {
  return entry.size() > name.size() && entry[name.size()] == '=' && entry.starts_with(name);
}

std::vector<char*> pointers(const std::vector<std::string>& strings) {
  std::vector<char*> out;
  for (const auto& text : strings) out.push_back(const_cast<char*>(text.c_str()));
  out.push_back(nullptr);
  return out;
}

bool join_cgroups(const std::vector<std::string>& process_files) {
  for (const std::string& file : process_files) {
    int procs = ::open(file.c_str(), O_WRONLY | O_CLOEXEC);
    if (procs < 0 || ::write(procs, "0", 1) != 1) return false;
    ::close(procs);
  }
  return true;
}

// All that the child needs, built before it exists: it shares memory with its parent and may only make system
// calls.
struct Child {
  const char* executable;
  char** arguments;
  char** environment;
  const char* directory;  // null: stay
  const std::pair<int, int>* fds;
  int* copies;
  std::size_t fd_count;
  int first_free;
  pid_t parent;
  const SpawnOptions* options;
  int report = -1;           // It is a pipe for `failure`, where the memory may not be shared after all.
  int failure[2] = {-1, 0};  // These are the step that failed and its errno.

  [[noreturn]] void fail(int step) {
    failure[0] = step;
    failure[1] = errno;
    if (report >= 0) [[maybe_unused]]
      auto n = ::write(report, failure, sizeof failure);
    ::_exit(127);
  }

  static void reset_handlers() {
    for (int number = 1; number < 32; ++number) {
      struct sigaction action;
      if (::sigaction(number, nullptr, &action) != 0) continue;
      if (action.sa_handler != SIG_DFL && action.sa_handler != SIG_IGN) ::signal(number, SIG_DFL);
    }
  }

  // A change of the account clears the death signal, so that comes last.
  void confine() {
    if (!join_cgroups(options->cgroups)) fail(3);
    constexpr unsigned kCloseOnExec = 1U << 2;  // CLOSE_RANGE_CLOEXEC covers descriptors that root inherited.
    if ((options->account || options->closes_other_fds) &&
        ::syscall(SYS_close_range, 3U, ~0U, kCloseOnExec) != 0) {
      for (int fd = 3; fd < 4096; ++fd)
        ::fcntl(fd, F_SETFD, FD_CLOEXEC);  // Linux before 5.11 lacks that flag.
    }
    if (options->account && !become_account(*options->account)) fail(4);
    if (options->new_session)
      ::setsid();
    else if (options->new_group)
      ::setpgid(0, 0);
    if (options->death_signal != 0) {
      ::signal(options->death_signal, SIG_DFL);  // The parent may ignore it.
      ::prctl(PR_SET_PDEATHSIG, options->death_signal);
      if (::getppid() != parent) ::_exit(127);
    }
  }

  [[noreturn]] void run() {
    confine();
    ::signal(SIGPIPE, SIG_DFL);  // Other ignored signals stay ignored.
    sigset_t none;
    sigemptyset(&none);
    ::sigprocmask(SIG_SETMASK, &none, nullptr);
    // First out of the way of the targets, then onto them.
    for (std::size_t i = 0; i < fd_count; ++i) {
      int from = fds[i].first;
      copies[i] = from >= first_free ? from : ::fcntl(from, F_DUPFD_CLOEXEC, first_free);
      if (copies[i] < 0) fail(0);
    }
    for (std::size_t i = 0; i < fd_count; ++i) {
      if (::dup2(copies[i], fds[i].second) < 0) fail(0);
    }
    if (directory != nullptr && ::chdir(directory) != 0) fail(1);
    ::execve(executable, arguments, environment);
    fail(2);
  }
};

// Sanitizers and emulators turn vfork() into fork(), so the child reports a failure through a pipe.
pid_t start_with_vfork(Child& child) {
  int report[2];
  if (::pipe2(report, O_CLOEXEC) != 0) return -1;
  UniqueFd reads(report[0]), writes(report[1]);
  // The child's own descriptors must not replace the pipe.
  if (writes.get() < child.first_free) writes.reset(::fcntl(writes.get(), F_DUPFD_CLOEXEC, child.first_free));
  if (!writes) return -1;
  child.report = writes.get();
  pid_t pid = ::vfork();
  if (pid == 0) {
    Child::reset_handlers();
    child.run();
  }
  if (pid < 0) return pid;
  writes.reset();
  while (::read(reads.get(), child.failure, sizeof child.failure) < 0 && errno == EINTR) {
  }
  return pid;
}

// A number in /proc/PROCESS/status, 0 without it.
int status_field(const std::string& process, const std::string& name) {
  std::ifstream in("/proc/" + process + "/status");
  for (std::string line; std::getline(in, line);) {
    if (line.rfind(name, 0) == 0) return std::atoi(line.c_str() + name.size());
  }
  return 0;
}

std::string first_line_of_executable(const SpawnOptions& options) {
  FileAccessAs as_owner(options.account);
  UniqueFd file(::open(options.executable.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  char bytes[256];
  ssize_t count = file ? ::read(file.get(), bytes, sizeof bytes) : 0;
  std::string_view start(bytes, static_cast<std::size_t>(std::max<ssize_t>(count, 0)));
  return std::string(start.substr(0, start.find('\n')));
}

// The letter follows the name, which is in parentheses and may contain any character.
char state_letter(const std::string& directory) {
  std::string line;
  std::getline(std::ifstream(directory + "/stat"), line);
  auto name_end = line.rfind(") ");
  return name_end == line.npos ? '?' : line[name_end + 2];
}

}  // namespace

Result<pid_t> spawn_process(const SpawnOptions& options) {
  auto arguments = pointers(options.arguments);
  auto environment = pointers(options.environment);
  std::vector<int> copies(options.fds.size());
  Child child{options.executable.c_str(),
              arguments.data(),
              environment.data(),
              options.directory.empty() ? nullptr : options.directory.c_str(),
              options.fds.data(),
              copies.data(),
              options.fds.size(),
              3,
              ::getpid(),
              &options};
  for (auto [from, to] : options.fds) child.first_free = std::max(child.first_free, to + 1);
  // Signals would run this process's handlers in the child, on memory that both share.
  sigset_t all, before;
  sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);
  pid_t pid = start_with_vfork(child);
  int number = errno;
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (pid < 0) return fork_error(number, "cannot start a process for " + options.executable);
  const int* message = child.failure;
  if (message[0] < 0) return pid;
  ::waitpid(pid, nullptr, 0);
  const char* what[] = {"cannot pass file descriptors to ", "cannot enter the working directory of ",
                        "cannot execute ", "cannot join the cgroup for ",
                        "cannot switch the Unix account for "};
  std::string text = what[std::clamp(message[0], 0, 4)] + options.executable;
  if (message[0] == 1) text += " (" + options.directory + ")";
  // For a script, ENOENT may be about its interpreter.
  if (std::string line = message[0] == 2 && message[1] == ENOENT ? first_line_of_executable(options) : "";
      line.starts_with("#!"))
    text += line.ends_with('\r')
                ? ", whose #! line ends with a carriage return (convert it to Unix line endings)"
                : fmt::format(" with the interpreter in its first line ({})", line);
  return system_error(message[1], text);
}

Result<pid_t> fork_process(const SpawnOptions& options, const char* failure) {
  Child child{};
  child.parent = ::getpid();
  child.options = &options;
  pid_t pid = ::fork();
  if (pid < 0) return fork_error(errno, failure);
  if (pid == 0) child.confine();
  return pid;
}

std::optional<int> reap_child(pid_t pid) {
  int status = 0;
  return ::waitpid(pid, &status, WNOHANG) != 0 ? std::optional(status) : std::nullopt;
}

Error fork_error(int number, const std::string& what) {
  Error error = system_error(number, what);
  if (number == EAGAIN) {
    error.message += " (EAGAIN: the process limit was reached; see `ulimit -u` and the cgroup's pids.max)";
  }
  return error;
}

std::string describe_exit(int status) {
  if (WIFEXITED(status)) return "exited with status " + std::to_string(WEXITSTATUS(status));
  if (!WIFSIGNALED(status)) return "terminated with wait status " + std::to_string(status);
  int number = WTERMSIG(status);
  const char* name = ::sigabbrev_np(number);
  return "was killed by signal " + std::to_string(number) +
         (name != nullptr ? std::string(" (SIG") + name + ")" : "");
}

Result<std::string> find_program(const std::string& program) {
  // stat() comes first, because it honors FileAccessAs on every kernel, and faccessat() only since Linux 5.8.
  struct stat info{};
  auto exists = [&](const std::string& path) { return ::stat(path.c_str(), &info) == 0; };
  auto runs = [&](const std::string& path) {
    return exists(path) && S_ISREG(info.st_mode) &&
           ::faccessat(AT_FDCWD, path.c_str(), X_OK, AT_EACCESS) == 0;
  };
  if (program.find('/') != program.npos) {
    if (runs(program)) return program;
    if (!exists(program))
      return Error(ErrorKind::not_found,
                   fmt::format("program {} not found{}", program,
                               errno == EACCES ? ": permission to enter its directory is denied" : ""));
    return Error(ErrorKind::invalid_argument, program + " is not an executable program");
  }
  const char* path = std::getenv("PATH");
  std::istringstream folders(path != nullptr ? path : "/usr/local/bin:/usr/bin:/bin");
  for (std::string folder; std::getline(folders, folder, ':');) {
    std::string full = (folder.empty() ? "." : folder) + "/" + program;
    if (runs(full)) return full;
  }
  return Error(ErrorKind::not_found, fmt::format("program {} not found in PATH{}", program,
                                                 runs(program) ? "; did you mean ./" + program + "?" : ""));
}

std::string own_executable() {
  char path[4096];
  ssize_t n = ::readlink("/proc/self/exe", path, sizeof path);
  std::string_view link(path, n > 0 ? static_cast<std::size_t>(n) : 0);
  constexpr std::string_view kReplaced = " (deleted)";  // The kernel appends this once the file is unlinked.
  if (link.ends_with(kReplaced)) link.remove_suffix(kReplaced.size());
  return std::string(link);
}

int threads_of_this_process() { return std::max(1, status_field("self", "Threads:")); }

bool has_exited(pid_t pid) {
  if (::kill(pid, 0) != 0 && errno == ESRCH) return true;
  return state_letter("/proc/" + std::to_string(pid)) == 'Z';
}

bool is_traced(pid_t pid) { return status_field(std::to_string(pid), "TracerPid:") > 0; }

bool is_dumping_core(pid_t pid) { return status_field(std::to_string(pid), "CoreDumping:") > 0; }

MainThread main_thread(pid_t pid) {
  std::string folder = "/proc/" + std::to_string(pid);
  MainThread out;
  std::ifstream(folder + "/schedstat") >> out.ran;
  out.runnable = state_letter(folder) == 'R';
  return out;
}

std::string describe_threads(pid_t pid) {
  constexpr int kMost = 12;
  std::string out, task = "/proc/" + std::to_string(pid) + "/task";
  std::error_code bad;
  int shown = 0;
  for (std::filesystem::directory_iterator at(task, bad), end; !bad && at != end && shown < kMost;
       at.increment(bad), ++shown) {
    std::string waits_in;
    std::getline(std::ifstream(at->path() / "wchan"), waits_in);
    out += (out.empty() ? "" : ", ") + at->path().filename().string() + " " + state_letter(at->path()) +
           (waits_in.empty() || waits_in == "0" ? "" : " " + waits_in);
  }
  return out;
}

std::string environment_value(const char* name, const char* fallback) {
  const char* value = std::getenv(name);
  return value != nullptr && *value != 0 ? value : fallback;
}

std::optional<std::string> find_variable(const std::vector<std::string>& environment, std::string_view name) {
  for (const std::string& entry : environment) {
    if (is_entry_of(entry, name)) return entry.substr(name.size() + 1);
  }
  return std::nullopt;
}

void erase_variable(std::vector<std::string>& environment, std::string_view name) {
  std::erase_if(environment, [name](const std::string& entry) { return is_entry_of(entry, name); });
}

void replace_variable(std::vector<std::string>& environment, std::string_view name, std::string_view value) {
  erase_variable(environment, name);
  environment.push_back(fmt::format("{}={}", name, value));
}

std::vector<std::string> overlay_environment(const std::vector<std::string>& over,
                                             const std::vector<std::string>& without) {
  std::vector<std::string_view> entries;
  std::unordered_map<std::string_view, std::size_t> places;
  places.reserve(128);
  auto put = [&](std::string_view text) {
    std::string_view name = text.substr(0, text.find('='));
    if (std::find(without.begin(), without.end(), name) != without.end()) return;
    auto [at, fresh] = places.try_emplace(name, entries.size());
    if (fresh)
      entries.push_back(text);
    else
      entries[at->second] = text;
  };
  for (char** at = environ; at != nullptr && *at != nullptr; ++at) put(*at);
  for (const auto& text : over) put(text);
  return {entries.begin(), entries.end()};
}

}  // namespace troupe
