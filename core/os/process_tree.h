// Observes and signals the descendants of a supervisor, which is a single-threaded subreaper with all signals
// blocked.
#pragma once

#include <sys/types.h>

#include <initializer_list>
#include <vector>

#include "core/os/fd.h"

namespace troupe::node_tasks {

struct ChildExit {
  pid_t pid;
  int wait_status;
};

struct ProcessEvents {
  std::vector<ChildExit> exits;
  bool has_children = true;  // If it is false, the supervisor has no descendants at all.
  // The supervisor has received SIGTERM or SIGHUP. This is checked after `exits` was collected.
  bool is_terminated = false;
};

class ProcessWatcher {
 public:
  ProcessWatcher();
  int descriptor() const { return signals_.get(); }  // It is readable when there are events.
  ProcessEvents take_events();                       // Reaps children and never blocks.

 private:
  UniqueFd signals_;
};

// Sends the signals to every descendant, in any process group or session. Parents come before their children.
void signal_descendants(std::initializer_list<int> signals);

// The list may miss a process while another one exits.
std::vector<pid_t> list_descendants(const std::vector<pid_t>& roots);

// Returns the status as a shell reports it.
int shell_status(int wait_status);

}  // namespace troupe::node_tasks
