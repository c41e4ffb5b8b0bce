// Finds, signals and reaps the descendants of this process, in any process group or session.
//
// Any thread may call the functions, and they do not fail. Those that reap any child are for processes in
// which nothing else waits for children.
#pragma once

#include <sys/types.h>

#include <csignal>
#include <cstdint>
#include <initializer_list>
#include <vector>

#include "core/os/fd.h"

namespace troupe {

// Makes orphaned descendants children of this process, so that none can escape by outliving its parent.
void become_subreaper();

std::vector<pid_t> children_of_this_process();
// Parents come before their children. The list may miss a process while another one exits.
std::vector<pid_t> list_descendants(const std::vector<pid_t>& roots, std::size_t limit = SIZE_MAX);

// Sends the signals to every descendant, parents first.
void signal_descendants(std::initializer_list<int> signals);
// Kills and reaps the other children. In a subreaper, this includes all their descendants.
void kill_children_except(const std::vector<pid_t>& keep);

struct ChildExit {
  pid_t pid;
  int wait_status;
};
// Reaps all children that have exited. It never blocks.
std::vector<ChildExit> reap_children();
bool has_children();  // Unreaped children count.

struct ProcessEvents {
  std::vector<ChildExit> exits;
  bool has_children = true;  // If it is false, a subreaper has no descendants at all.
  // The process has received a termination signal. This is checked after `exits` was collected.
  bool is_terminated = false;
};

// Reports exits and termination signals through a descriptor. It blocks those signals and SIGCHLD, so
// create it before any other thread.
class ProcessWatcher {
 public:
  explicit ProcessWatcher(std::initializer_list<int> termination_signals = {SIGTERM, SIGHUP});
  int descriptor() const { return signals_.get(); }  // It is readable when there are events.
  ProcessEvents take_events();                       // Reaps children and never blocks.

 private:
  UniqueFd signals_;
};

// Returns the status as a shell reports it.
int shell_status(int wait_status);
inline constexpr int kCannotRunStatus = 127;  // A shell's status for a command that it cannot run.

}  // namespace troupe
