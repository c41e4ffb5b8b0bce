// The thread on which a process exchanges requests and responses with engines. It starts on first use and
// runs until the process exits.
//
// Thread: any. The functions that run on it must not block or throw.
#pragma once

#include <chrono>
#include <functional>

namespace asio {
class io_context;
}  // namespace asio

namespace troupe::serve {

asio::io_context& engine_loop();
// Runs the function at once if this is the loop's thread, and posts it otherwise.
void run_on_engine_loop(std::move_only_function<void()> function);
// Runs work that formats or compresses this many bytes: at once if they are few, and otherwise on another
// thread, so that it does not delay the loop.
void run_by_size(std::size_t bytes, std::move_only_function<void()> function);
// Runs the function after the work that is already pending.
void post_to_engine_loop(std::move_only_function<void()> function);
void post_to_engine_loop(std::chrono::milliseconds delay, std::move_only_function<void()> function);

}  // namespace troupe::serve
