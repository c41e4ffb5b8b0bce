// Formats the queues and their pending work as text.
#pragma once

#include <cstdint>
#include <string>

#include "core/protocol/cluster.capnp.h"

namespace troupe::tools {

// Lists at most `max_rows` waiting gangs, and counts the others. `waiting_jobs` is the number of waiting
// batch jobs, of which `from` may have only some.
std::string show_queues(wire::Admin::QueuesResults::Reader from, std::size_t waiting_jobs,
                        std::size_t max_rows = SIZE_MAX);

}  // namespace troupe::tools
