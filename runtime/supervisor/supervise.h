// The hidden command `troupe supervise`, which a node agent starts once (runtime/agent/tasks). It forks a
// supervisor for each request, and exits when the agent has closed its socket. Supervisors do not depend on
// it.
//
// Thread: main, before any other thread exists.
#pragma once

namespace troupe::node_tasks {

// Returns the exit status. It never returns in a supervisor.
int serve_supervisor_requests();

}  // namespace troupe::node_tasks
