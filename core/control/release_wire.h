// Sends and checks the release numbers of core/cluster/release.h. Requires the control thread.
#pragma once

#include "core/cluster/release.h"
#include "core/protocol/cluster.capnp.h"

namespace troupe {

void write_current_release(wire::Release::Builder to);

// Throws a kj::Exception of the kind `mismatch` unless this build can work with the release of its peer.
void require_compatible(const PeerRole& peer_role, wire::Release::Reader peer, const PeerRole& own_role);

}  // namespace troupe
