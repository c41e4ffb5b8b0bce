// Converts reports to and from messages. Pure.
#pragma once

#include "core/protocol/telemetry.capnp.h"
#include "core/telemetry/report.h"

namespace troupe::telemetry {

void write_report(wire::Telemetry::Builder to, const Report& report);
Report read_report(wire::Telemetry::Reader from);

}  // namespace troupe::telemetry
