// Runs a job's command in the virtual environment of --pip and in the container of --image, by wrapping it in
// other commands (docs/guides/job-environments.md).
//
// Thread: a supervisor's only thread, which has the job's working directory and PATH.
#pragma once

#include <string>
#include <vector>

#include "runtime/agent/tasks/launch.h"

namespace troupe::node_tasks {

// Adds the description of the job's environment to its variables, so that the actors of its programs get that
// environment on every node. The working directory must be the job's.
void describe_environment(Launch& launch);

// Returns the command to execute, which is the job's own if it has neither option. Fails with not_found if
// the node has no container runtime for the image.
Result<std::vector<std::string>> wrap_command(const Launch& launch, const std::string& workdir);

// Deletes the link through which all commands of the task find one virtual environment.
void release_environment(const Launch& launch);

// Deletes the containers that Podman has left because it was killed. It waits for at most 10 s.
void remove_containers(const Launch& launch);

}  // namespace troupe::node_tasks
