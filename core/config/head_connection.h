// Reaching the head, which may be one of several: an active one and its standbys. Thread: the control thread.
#pragma once

#include "core/config/find_cluster.h"
#include "core/control/rpc.h"

namespace troupe {

// Asks all of the cluster's addresses at once, and takes the head that is sure to be it; of several the one
// with most nodes; if there is none, the first that can be reached. Rejected with a refusal (another token)
// if there was one, else as unavailable, with what became of each address. If the head uses TLS, this process
// requires TLS from then on.
kj::Promise<kj::Own<RpcConnection>> connect_to_head(ControlLoop& loop, ClusterLocation cluster);

// The same, after asking anew where the cluster is: a head that was started again may listen elsewhere.
kj::Promise<kj::Own<RpcConnection>> find_head(ControlLoop& loop, const std::optional<std::string>& head);

}  // namespace troupe
