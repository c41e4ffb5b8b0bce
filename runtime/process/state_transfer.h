// Carries an exported state between a worker and a command, in pieces. Thread: that of the event loop.
#pragma once

#include "core/protocol/cluster.capnp.h"
#include "runtime/durable/block.h"

namespace troupe {

// The bytes are freed when the last holder of the capability drops it.
wire::StateSource::Client serve_state(Bytes state);
// Rejects with what the source fails with. The caller limits the wait.
kj::Promise<Bytes> read_state(wire::StateSource::Client source);

}  // namespace troupe
