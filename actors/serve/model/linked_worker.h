// Connects the replicas that run Python code concurrently to their gateway (engine/link.h).
//
// Such a replica is replaced if its process exits, if it reports that it is broken, or if the code of a
// cancelled request does not return within the limit for hangs.
//
// Owner and thread: as in worker.h.
#pragma once

#include "actors/serve/engine/link.h"
#include "actors/serve/model/worker_pool.h"

namespace troupe::serve {

// The result makes the same workers. One that has a pipe is returned when it has loaded its model, and its
// engine() is a Link.
WorkerPool::Make with_links(WorkerPool::Make make, const ModelOptions& options, OnPeerCall on_peer_call);

}  // namespace troupe::serve
