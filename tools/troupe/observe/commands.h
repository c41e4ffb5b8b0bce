// troupe events, top, timeline, stack
#pragma once

#include "tools/troupe/cli/head_client.h"

namespace troupe::tools {

Run add_events(App& app);
Run add_top(App& app);
Run add_timeline(App& app);
Run add_stack(App& app);

}  // namespace troupe::tools
