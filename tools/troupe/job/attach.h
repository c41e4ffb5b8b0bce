// Runs a command in the allocation of a running job, connected to this process's standard streams.
//
// Thread: main. Errors: HeadFailed if the command cannot start, and Failed if the connection breaks
// afterward.
#pragma once

#include "actors/jobs/queries.h"
#include "tools/troupe/job/terminal.h"

namespace troupe::tools {

struct AttachRequest {
  std::uint64_t job = 0;
  std::uint32_t rank = 0;
  std::vector<std::string> command;  // If it is empty, $SHELL runs on a terminal.
  bool terminal = false;
};

// Returns the command's exit status. An interruption terminates the command.
int run_attached(HeadClient& client, const AttachRequest& request, const Interruption& interruption);

}  // namespace troupe::tools
