// The parent process of a replica (kReplicaSupervisorArgument). It makes sure that no process of the model
// outlives the replica or its gateway, even if the gateway is killed.
//
// Thread: the only one of the process. It exits as the replica has exited.
#pragma once

#include <string>
#include <vector>

namespace troupe {

// Takes the parent's process id, followed by the command.
int supervise_replica(const std::vector<std::string>& arguments);

}  // namespace troupe
