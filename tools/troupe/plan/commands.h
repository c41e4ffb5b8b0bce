// The subcommands of `troupe plan`. They need no cluster.
#pragma once

#include "tools/troupe/command.h"

namespace troupe::tools {

Run add_plan_train(CLI::App& app);
Run add_plan_calibrate(CLI::App& app);
Run add_plan_flexsp(CLI::App& app);
Run add_plan_cost(CLI::App& app);

}  // namespace troupe::tools
