// Starts the replicas of a model as processes on this machine. Errors: Failure.
#pragma once

#include <string_view>

#include "actors/serve/model/worker_pool.h"
#include "actors/serve/process/replica_program.h"

namespace troupe::serve {

// `troupe --keep-replica PARENT_PID COMMAND…` runs a replica, and terminates its descendants when the replica
// or the parent exits.
inline constexpr std::string_view kReplicaSupervisorArgument = "--keep-replica";

// Returns the options that run the command under that supervisor.
ProcessOptions process_options(const std::vector<std::string>& command, const ModelVersion& version,
                               const std::string& directory, const ModelOptions& options);

WorkerPool::Make make_processes(const ModelVersion& version, Blobs& blobs, const ModelOptions& options);

}  // namespace troupe::serve
