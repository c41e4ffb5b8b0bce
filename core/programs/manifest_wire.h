// Converts a ProgramManifest to and from its Cap'n Proto form. Pure.
#pragma once

#include "core/programs/manifest.h"
#include "core/protocol/cluster.capnp.h"

namespace troupe {

void write_manifest(wire::ProgramManifest::Builder to, const ProgramManifest& from);
ProgramManifest read_manifest(wire::ProgramManifest::Reader from);

}  // namespace troupe
