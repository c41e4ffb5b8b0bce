// A driver's or a worker's reports to the head. $TROUPE_TIMELINE=1: it records a timeline from its beginning;
// $TROUPE_METRICS=0: it does not count calls.
//
// Owner: Process. Thread: the control thread.
#pragma once

#include <memory>

#include "core/telemetry/reporter.h"
#include "runtime/process/control_plane.h"

namespace troupe {

void meter_calls(std::size_t lanes);  // before they run
std::unique_ptr<telemetry::Reporter> report_through(Executor& loop, ControlPlane& plane);

}  // namespace troupe
