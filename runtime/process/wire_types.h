// Between the schemas of the control plane and the plain types of the call plane. Control thread.
#pragma once

#include <memory>

#include "core/base/resources.h"
#include "core/cluster/wire.h"
#include "core/protocol/cluster.capnp.h"
#include "runtime/call/directory.h"
#include "runtime/process/process.h"

namespace troupe {

ActorNews read_news(wire::ActorState::Reader from);
void write_spec(wire::ActorSpec::Builder to, const SpawnRequest& request);

}  // namespace troupe
