// Runs the replicas of a model in actors that the cluster places. Errors: as in reservations.h.
#pragma once

#include <memory>

#include "actors/serve/deployment/messages.h"
#include "actors/serve/model/worker_pool.h"
#include "actors/serve/replica/reservations.h"

namespace troupe::serve {

WorkerPool::Make place_replicas(const ModelVersion& version, const Deployment& deployment,
                                const ModelOptions& options, const std::shared_ptr<SpareReservations>& spare);

// Returns the error for a replica that found no resources within the load timeout.
Error no_capacity(const ReplicaNeeds& needs, std::chrono::milliseconds load_timeout);

}  // namespace troupe::serve
