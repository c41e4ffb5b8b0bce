// Slices in the JSON form of Chrome's Trace Event Format, which Perfetto opens too. Pure.
#pragma once

#include <map>
#include <ostream>

#include "core/telemetry/report.h"

namespace troupe::tools {

using Tracks = std::map<std::string, std::vector<telemetry::Slice>>;  // By the display name of the process.

// Times are relative to the first slice. Viewers require a thread's slices to be nested or disjoint, so
// overlapping slices, such as those of coroutines, get separate rows.
void write_chrome_trace(std::ostream& out, Tracks tracks);

}  // namespace troupe::tools
