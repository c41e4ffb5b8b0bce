// troupe events, top, timeline, stack
#pragma once

#include "tools/troupe/client/head_client.h"

namespace troupe::tools {

Run add_events(App& app);
Run add_top(App& app);
Run add_timeline(App& app);
Run add_stack(App& app);

// What the head has from there on, once the processes have told it. Job 0: all. They throw Failed.
std::uint64_t end_of_timeline(HeadClient& client);
void write_timeline(HeadClient& client, const std::string& file, std::uint64_t job, std::uint64_t from);

}  // namespace troupe::tools
