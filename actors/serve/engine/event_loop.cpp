#include "actors/serve/engine/event_loop.h"

#include <signal.h>

#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <asio/post.hpp>
#include <asio/steady_timer.hpp>
#include <asio/thread_pool.hpp>
#include <cstdio>
#include <memory>

#include "core/os/signals.h"

namespace troupe::serve {
namespace {

asio::io_context* start_engine_loop() {
  auto* loop = new asio::io_context(1);
  thread_without_signals([loop] {
    auto keep_running = asio::make_work_guard(*loop);
    for (;;) {
      try {
        loop->run();
      } catch (const std::exception& error) {
        // For example, memory has run out. The affected request ends with its timeout.
        std::fprintf(stderr, "a request to an engine failed: %s\n", error.what());
      }
    }
  }).detach();
  return loop;
}

}  // namespace

asio::io_context& engine_loop() {
  static asio::io_context* const loop = start_engine_loop();
  return *loop;
}

void run_on_engine_loop(std::move_only_function<void()> function) {
  if (engine_loop().get_executor().running_in_this_thread()) return function();
  post_to_engine_loop(std::move(function));
}

void run_by_size(std::size_t bytes, std::move_only_function<void()> function) {
  constexpr std::size_t kFewBytes = std::size_t{16} << 10;
  constexpr std::size_t kThreads = 4;
  if (bytes <= kFewBytes) return function();
  static auto* const threads = new asio::thread_pool(kThreads);  // They inherit the loop's blocked signals.
  asio::post(*threads, std::move(function));
}

void post_to_engine_loop(std::move_only_function<void()> function) {
  asio::post(engine_loop(), std::move(function));
}

void post_to_engine_loop(std::chrono::milliseconds delay, std::move_only_function<void()> function) {
  auto timer = std::make_shared<asio::steady_timer>(engine_loop(), delay);
  timer->async_wait([timer, function = std::move(function)](std::error_code) mutable { function(); });
}

}  // namespace troupe::serve
