// Sends and checks the release numbers of core/cluster/release.h. Requires the control thread.
#pragma once

#include <kj/async.h>

#include <string>

#include "core/cluster/release.h"
#include "core/protocol/cluster.capnp.h"

namespace troupe {

void write_current_release(wire::Release::Builder to);
Release read_release(wire::Release::Reader from);

// A head that states its release has already compared it with ours. This rejects with `mismatch` if a head
// that states none is too old for `role`.
kj::Promise<void> check_head_release(wire::Head::Client head, bool states_release, PeerRole role);

}  // namespace troupe
