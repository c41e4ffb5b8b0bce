// Queues and what waits in them, for people.
#pragma once

#include <string>

#include "core/protocol/cluster.capnp.h"

namespace troupe::tools {

std::string show_queues(wire::Admin::QueuesResults::Reader from);

}  // namespace troupe::tools
