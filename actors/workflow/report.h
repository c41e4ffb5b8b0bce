// The JSON form of a step's report, as `troupe workflow status --json` prints it. The functions are pure.
#pragma once

#include "troupe/workflow.h"

namespace troupe::workflow {

std::string format_report(const StepReport& report);  // Returns one line, without its line break.
StepReport parse_report(const std::string& line);     // Throws nlohmann::json::exception.

}  // namespace troupe::workflow
