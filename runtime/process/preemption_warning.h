// Runs the user's handlers when this process is about to be preempted, or its node is drained.
//
// Thread-safe. The handlers run sequentially on their own thread, for one warning at a time. They cannot be
// removed.
#pragma once

#include <kj/async.h>

#include <chrono>
#include <functional>

namespace troupe {

class Executor;

using WarningHandler = std::function<void(std::chrono::milliseconds left)>;

// In a driver, this makes SIGTERM a warning: the signal terminates the process after the handlers have run.
void add_warning_handler(WarningHandler handler, bool is_program);

// Resolves, on the loop, when all handlers have run.
kj::Promise<void> handle_preemption_warning(Executor& loop, std::chrono::milliseconds left);

}  // namespace troupe
