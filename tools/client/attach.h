// Runs a command in the allocation of a running job, connected to this process's standard streams. After a
// loss of the connection, it resumes the session without losing or repeating input or output.
//
// Thread: main. Errors: HeadFailed if the command cannot start, and Unavailable if the session is lost
// afterward.
#pragma once

#include "actors/jobs/session.h"
#include "tools/client/terminal.h"

namespace troupe::tools {

std::string new_session_id();

struct AttachRequest {
  std::uint64_t job = 0;
  std::uint32_t rank = 0;
  std::vector<std::string> command;  // If it is empty, $SHELL runs on a terminal.
  bool terminal = false;
  bool stops_job = false;                  // After an interruption, the caller stops the whole job.
  std::string session = new_session_id();  // Repeating a request does not start the command again.
};

// Returns the command's exit status. An interruption terminates the command.
int run_attached(jobs::JobSession& session, const AttachRequest& request, const Interruption& interruption);

}  // namespace troupe::tools
