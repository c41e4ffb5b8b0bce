// Starts the replicas of a model as inference servers on this machine. Errors: Failure.
#pragma once

#include "actors/serve/model/worker_pool.h"

namespace troupe::serve {

WorkerPool::Make make_engines(const ModelVersion& version, Blobs& blobs, const ModelOptions& options);

}  // namespace troupe::serve
