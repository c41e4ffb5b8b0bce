// Sends the telemetry of a driver or a worker to the head. TROUPE_TIMELINE=1 records a timeline from the
// start, and TROUPE_METRICS=0 disables the counting of calls.
//
// Owner: Process. Thread: the control thread.
#pragma once

#include <memory>

#include "core/telemetry/reporter.h"
#include "runtime/process/control_plane.h"

namespace troupe {

void meter_calls(std::size_t lanes);  // Call it before the lanes start.
std::unique_ptr<telemetry::Reporter> report_through(Executor& loop, ControlPlane& plane);

}  // namespace troupe
