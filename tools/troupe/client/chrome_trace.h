// Slices in the JSON form of Chrome's Trace Event Format, which Perfetto opens too. Pure.
#pragma once

#include <map>
#include <ostream>

#include "core/telemetry/report.h"

namespace troupe::tools {

using Tracks = std::map<std::string, std::vector<telemetry::Slice>>;  // by what people call the process

// Times count from the first slice. Viewers want those of a thread inside of or after each other: those that
// overlap, as coroutines' do, get rows of their own.
void write_chrome_trace(std::ostream& out, Tracks tracks);

}  // namespace troupe::tools
