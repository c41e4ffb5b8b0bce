#include "runtime/process/preemption_warning.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <signal.h>
#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include "core/base/log.h"
#include "core/base/throws_error.h"
#include "core/control/executor.h"
#include "core/os/signals.h"

namespace troupe {
namespace {

constexpr auto kHandlerPollInterval = 10 * kj::MILLISECONDS;
constexpr std::chrono::seconds kDefaultGracePeriod{10};  // It applies unless TROUPE_NOTICE_MS is set.

struct Handlers {
  std::mutex mutex;  // It is held while the handlers run.
  std::vector<WarningHandler> all;
  std::atomic<std::size_t> count{0};
  int signal_pipe[2] = {-1, -1};
};

Handlers& handlers() {
  static auto* const one = new Handlers;  // A warning may arrive while the process exits.
  return *one;
}

void run_all(std::chrono::milliseconds left) {
  take_signals();
  std::lock_guard lock(handlers().mutex);
  for (const WarningHandler& handler : handlers().all) {
    try {
      handler(left);
    } catch (...) {
      log(Level::warning, fmt::format("an on_preempt handler threw: {}", exception_text()));
    }
  }
}

void on_signal(int) {
  int error = errno;
  char one = 1;
  (void)!::write(handlers().signal_pipe[1], &one, 1);
  errno = error;
}

std::chrono::milliseconds notice_of_programs() {
  const char* configured = std::getenv("TROUPE_NOTICE_MS");
  long left = configured == nullptr ? 0 : std::strtol(configured, nullptr, 10);
  return left > 0 ? std::chrono::milliseconds(left) : kDefaultGracePeriod;
}

void handle_signals() {
  char one = 0;
  while (::read(handlers().signal_pipe[0], &one, 1) < 0 && errno == EINTR) {
  }
  run_all(notice_of_programs());
  std::fflush(nullptr);
  ::signal(SIGTERM, SIG_DFL);
  ::kill(::getpid(), SIGTERM);
}

}  // namespace

void add_warning_handler(WarningHandler handler, bool is_program) {
  std::lock_guard lock(handlers().mutex);
  handlers().all.push_back(std::move(handler));
  ++handlers().count;
  if (!is_program || handlers().signal_pipe[0] >= 0) return;
  if (::pipe2(handlers().signal_pipe, O_CLOEXEC) != 0) {
    log(Level::warning, "on_preempt cannot handle SIGTERM: cannot create a pipe");
    return;
  }
  thread_without_signals(handle_signals).detach();
  struct sigaction action{};
  action.sa_handler = on_signal;
  action.sa_flags = SA_RESTART;
  ::sigaction(SIGTERM, &action, nullptr);
}

kj::Promise<void> handle_preemption_warning(Executor& loop, std::chrono::milliseconds left) {
  if (handlers().count == 0) return kj::READY_NOW;
  auto done = std::make_shared<std::atomic<bool>>(false);
  std::thread([done, left] {
    run_all(left);
    *done = true;
  }).detach();
  // Completion is polled, because the event loop may end before the handlers do.
  struct Wait {
    static kj::Promise<void> until(kj::Timer& timer, const std::shared_ptr<std::atomic<bool>>& done) {
      return timer.afterDelay(kHandlerPollInterval).then([&timer, done]() -> kj::Promise<void> {
        if (*done) return kj::READY_NOW;
        return until(timer, done);
      });
    }
  };
  return Wait::until(loop.timer(), done);
}

}  // namespace troupe
