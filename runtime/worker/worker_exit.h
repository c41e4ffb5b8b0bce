// Ends a worker as a C++ program ends, with static destructors and exit handlers.
//
// Each worker has executed main() up to the Runtime, but only the driver finishes main(). The handlers that
// this part of main() has registered with atexit() therefore belong to the driver, and a worker skips them.
// To tell them apart, this file replaces atexit() in the program.
#pragma once

namespace troupe {

// The handlers that are registered from now on are the worker's own. Call it before any thread starts.
void begin_worker_exit_handlers();
// Call it on the main thread, when no user code is running.
[[noreturn]] void exit_worker();

}  // namespace troupe
