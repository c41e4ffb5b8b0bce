// Starts supervisors through one `troupe supervise` process that forks them, because loading the executable
// takes about ten times as long as running a trivial job. That process starts on first use, reaps the
// supervisors, and exits when this object is destroyed. The supervisors keep running.
//
// Owner: TaskHost. Thread: the control thread.
#pragma once

#include <sys/types.h>

#include <asio/posix/stream_descriptor.hpp>
#include <deque>
#include <memory>
#include <vector>

#include "runtime/agent/tasks/launch.h"

namespace troupe::node_tasks {

class SupervisorStarter {
 public:
  explicit SupervisorStarter(asio::io_context& io) : socket_(io) {}

  // Never blocks. If the supervisor cannot be started later, its descriptors are closed.
  Result<void> start(const Launch& launch, std::vector<UniqueFd> descriptors);

  // Returns the children of this process that must stay alive for the tasks to keep running.
  std::vector<pid_t> processes() const;
  // Reaps the supervisors that this process inherited when their parent was killed.
  void reap_orphans();

 private:
  Result<void> start_parent();
  void await_parent();
  void parent_exited();
  void send_pending();

  asio::posix::stream_descriptor socket_;
  pid_t parent_ = 0;
  std::vector<pid_t> orphans_;
  std::deque<std::vector<UniqueFd>> pending_;
  bool is_waiting_to_send_ = false;
  std::shared_ptr<int>
      connection_;  // Expires with the socket, which invalidates the handlers that wait on it.
};

}  // namespace troupe::node_tasks
