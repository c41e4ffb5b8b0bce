// Names the code that a thread is running, for reports of crashes and hangs.
//
// It neither allocates nor locks, so a signal handler may call it. The thread must not continue meanwhile.
#pragma once

#include <array>

#include "runtime/call/current.h"

namespace troupe {

// Returns a null-terminated phrase such as "Parser::parse of actor 3.1". A long name is truncated.
std::array<char, 512> describe_running(const Current& running);

}  // namespace troupe
