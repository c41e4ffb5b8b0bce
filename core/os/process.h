// Starting, describing and finding processes of the operating system. Any thread; a child's death signal
// comes when the thread that started it ends.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "core/base/error.h"
#include "core/os/account.h"

namespace troupe {

struct SpawnOptions {
  std::string executable;                // a path; PATH is not searched
  std::vector<std::string> arguments;    // argv, with the program's name first
  std::vector<std::string> environment;  // NAME=value, the whole of it
  std::string directory;                 // empty: this process's own
  std::vector<std::pair<int, int>> fds;  // from → to, besides 0, 1 and 2; all others must be close-on-exec
  bool new_group = true;
  int death_signal = 0;      // sent to it when the starting thread ends
  bool new_session = false;  // It gets a new group too, and loses this process's terminal.
  // It enters its directory and executes its program as this account. That requires root.
  std::optional<Account> account = {};
  std::vector<std::string> cgroups = {};  // The cgroup.procs files of the groups that it joins.
  bool closes_other_fds = false;          // It inherits only `fds`, as it always does with an account.
};

// Starts it without copying this process's memory. Errors tell whether the process or its program could not
// start.
Result<pid_t> spawn_process(const SpawnOptions& options);

// Forks this process, which must have only one thread, and returns 0 in the child. Of the options, it applies
// the cgroups, the account, the group, the session and the death signal. If one fails, the child exits with
// status 127. `failure` begins the error's message.
Result<pid_t> fork_process(const SpawnOptions& options, const char* failure);

// Returns the wait status of a child that has exited, or nothing while it is running. If another part of this
// process has reaped the child, or SIGCHLD is ignored, the status is 0.
std::optional<int> reap_child(pid_t pid);

// As system_error, for a fork that failed: it says which limit that may be.
Error fork_error(int number, const std::string& what);

// "exited with status 3", "was killed by signal 9 (SIGKILL)".
std::string describe_exit(int wait_status);

// The executable that a shell would run for `program`; not_found names it.
Result<std::string> find_program(const std::string& program);

// The path that this process was executed from. After an upgrade, the file there is the new build.
std::string own_executable();

// Returns true only if it is certain that no process with this ID is running. A zombie has exited.
bool has_exited(pid_t pid);
// Whether a debugger holds it.
bool is_traced(pid_t pid);
// Whether it has crashed and the kernel is writing its memory to a file.
bool is_dumping_core(pid_t pid);
// Of its main thread: how long it has run, and whether it runs or waits for a processor to do so.
struct MainThread {
  std::uint64_t ran = 0;  // nanoseconds, 0: not known
  bool runnable = false;
};
MainThread main_thread(pid_t pid);
// What its first threads do, as the kernel sees it: "12 S futex_do_wait, 13 T do_signal_stop"; for messages.
std::string describe_threads(pid_t pid);

int threads_of_this_process();

// Returns the fallback if the variable is unset or empty.
std::string environment_value(const char* name, const char* fallback = "");

// These work on a list of NAME=value entries.
std::optional<std::string> find_variable(const std::vector<std::string>& environment, std::string_view name);
void erase_variable(std::vector<std::string>& environment, std::string_view name);
void replace_variable(std::vector<std::string>& environment, std::string_view name, std::string_view value);

// This process's environment, overlaid with `over`, without the variables named in `without`.
std::vector<std::string> overlay_environment(const std::vector<std::string>& over,
                                             const std::vector<std::string>& without);

}  // namespace troupe
