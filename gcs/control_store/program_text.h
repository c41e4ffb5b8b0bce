// The names and commands under which people see programs. These functions are pure.
#pragma once

#include <string>
#include <vector>

#include "gcs/control_store/types.h"

namespace troupe::gcs {

class ControlStore;

// Returns the name of the executable or script, or for a `troupe` command a name such as "sweep-lr".
std::string program_name(const JobInfo& program);
// Returns the command that has started the driver. For Python, that is not the command of the workers.
std::vector<std::string> program_command(const JobInfo& program);
// Returns "job 7" for the job that has requested this gang or actor, or "other work" if it is unknown.
std::string describe_requester(const ControlStore& core, GangId request);

}  // namespace troupe::gcs
