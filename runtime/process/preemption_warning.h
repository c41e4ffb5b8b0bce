// What this process does when it must leave its place soon: others need it, or its node is going.
//
// Any thread; the handlers run one after the other on a thread of their own, never two warnings at once. They
// are never taken back.
#pragma once

#include <kj/async.h>

#include <chrono>
#include <functional>

namespace troupe {

class Executor;

using WarningHandler = std::function<void(std::chrono::milliseconds left)>;

// In a program, SIGTERM is such a warning from now on: it ends of that signal when the handlers have run.
void add_warning_handler(WarningHandler handler, bool is_program);

// Resolves, on the loop, when all handlers have run.
kj::Promise<void> handle_preemption_warning(Executor& loop, std::chrono::milliseconds left);

}  // namespace troupe
