// Usage: cpu_meter FILE NAME COMMAND...
//
// Runs a command, appends "CPU_SECONDS<tab>WALL_SECONDS<tab>NAME" to FILE, and ends as the command did. The
// CPU time includes every descendant, even one that outlived its parent. Where the kernel refuses performance
// counters, it lacks the processes that still run, and those whose parent ignores SIGCHLD, such as the
// supervisors of jobs.
#include <fcntl.h>
#include <linux/perf_event.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <ctime>

namespace {

constexpr int kCannotRun = 127;

double now() {
  timespec time{};
  ::clock_gettime(CLOCK_MONOTONIC, &time);
  return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_nsec) / 1e9;
}

double seconds_of(timeval time) {
  return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
}

[[noreturn]] void fail(const char* subject) {
  std::perror(subject);
  ::_exit(kCannotRun);
}

// Returns the status of `child`. Adopted processes are reaped too, because only that adds their time to ours.
int wait_for(pid_t child) {
  int status = 0;
  for (pid_t ended = 0; ended != child;) {
    ended = ::wait(&status);
    if (ended < 0 && errno != EINTR) fail("cpu_meter: wait");
  }
  while (::waitpid(-1, nullptr, WNOHANG) > 0) {
  }
  return status;
}

// Returns a counter of the CPU time of this process and its future descendants, or -1.
int open_counter() {
  perf_event_attr counter{};
  counter.size = sizeof counter;
  counter.type = PERF_TYPE_SOFTWARE;
  counter.config = PERF_COUNT_SW_TASK_CLOCK;
  counter.inherit = 1;
  // Users without privileges must set this. The clock counts kernel time regardless.
  counter.exclude_kernel = 1;
  return static_cast<int>(::syscall(SYS_perf_event_open, &counter, 0, -1, -1, PERF_FLAG_FD_CLOEXEC));
}

double cpu_seconds_of_descendants(int counter) {
  rusage usage{};
  ::getrusage(RUSAGE_CHILDREN, &usage);
  const double reaped = seconds_of(usage.ru_utime) + seconds_of(usage.ru_stime);
  std::uint64_t nanoseconds = 0;
  if (::read(counter, &nanoseconds, sizeof nanoseconds) < 0) return reaped;
  return std::max(reaped, static_cast<double>(nanoseconds) / 1e9);
}

void record(const char* path, const char* name, double cpu_seconds, double wall_seconds) {
  const int file = ::open(path, O_WRONLY | O_CREAT | O_APPEND, 0644);
  if (file < 0 || ::dprintf(file, "%.3f\t%.3f\t%s\n", cpu_seconds, wall_seconds, name) < 0) fail(path);
  ::close(file);
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 4) {
    std::fputs("usage: cpu_meter FILE NAME COMMAND...\n", stderr);
    return 2;
  }
  if (::prctl(PR_SET_CHILD_SUBREAPER, 1) != 0) fail("cpu_meter: prctl");
  const int counter = open_counter();
  const double started = now();
  const pid_t child = ::fork();
  if (child < 0) fail("cpu_meter: fork");
  if (child == 0) {
    ::execvp(argv[3], argv + 3);
    fail(argv[3]);
  }
  const int status = wait_for(child);
  record(argv[1], argv[2], cpu_seconds_of_descendants(counter), now() - started);
  if (WIFEXITED(status)) return WEXITSTATUS(status);
  const rlimit no_core_dump{};  // It would replace that of the command.
  ::setrlimit(RLIMIT_CORE, &no_core_dump);
  ::signal(WTERMSIG(status), SIG_DFL);
  ::raise(WTERMSIG(status));
  return 128 + WTERMSIG(status);
}
