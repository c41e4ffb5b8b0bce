// Converts the values of core/cluster/recovery.h to and from their messages. Pure.
#pragma once

#include "core/cluster/recovery.h"
#include "core/protocol/cluster.capnp.h"

namespace troupe {

Consent read_consent(wire::Consent::Reader from);
void write_consent(wire::Consent::Builder to, Consent from);
Recovery read_recovery(wire::Recovery::Reader from);
void write_recovery(wire::Recovery::Builder to, const Recovery& from);

}  // namespace troupe
