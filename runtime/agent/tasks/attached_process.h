// Serves the standard streams and the exit status of a command that runs in a task's allocation.
//
// Owner: the peer that holds the capability. Dropping it terminates the command. Thread: the control thread.
#pragma once

#include <asio/io_context.hpp>

#include "core/protocol/jobs.capnp.h"
#include "runtime/agent/tasks/supervisor_starter.h"

namespace troupe::node_tasks {

// A command that cannot be executed prints the reason and exits with status 127. `io` must outlive the
// result.
Result<wire::AttachedProcess::Client> start_attached_process(asio::io_context& io, SupervisorStarter& starter,
                                                             const Launch& launch,
                                                             wire::ExecRequest::Reader request);

}  // namespace troupe::node_tasks
