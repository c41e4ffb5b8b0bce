// The subcommands of `troupe plan`. They need no cluster.
#pragma once

#include "tools/troupe/command.h"

namespace troupe::tools {

Run add_plan_train(App& app);
Run add_plan_calibrate(App& app);
Run add_plan_flexsp(App& app);
Run add_plan_cost(App& app);

}  // namespace troupe::tools
