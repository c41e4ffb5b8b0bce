// Converts the values of core/cluster/waits.h to and from their messages. Pure.
#pragma once

#include "core/cluster/waits.h"
#include "core/protocol/waits.capnp.h"

namespace troupe {

// It omits the requests with a kind of target that only a later release knows. A report that exceeds the
// limits counts as active.
WaitReport read_wait_report(wire::WaitReport::Reader from);
void write_wait_report(wire::WaitReport::Builder to, const WaitReport& from);

}  // namespace troupe
