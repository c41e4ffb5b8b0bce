// Reads the section `kubernetes` of a fleet file. The defaults are those that apply inside a pod.
//
// Thread: one at a time. Errors: InvalidArgument, with file and line.
#pragma once

#include "actors/support/settings/section.h"
#include "tools/config/fleet_file.h"

namespace troupe::tools {

void read_kubernetes(const settings::Section& file, FleetFile& to);

}  // namespace troupe::tools
