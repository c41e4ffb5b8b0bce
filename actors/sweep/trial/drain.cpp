#include "actors/sweep/trial/drain.h"

#include <atomic>
#include <mutex>

#include "troupe/context.h"
#include "troupe/gang.h"

namespace troupe::sweep {
namespace {

std::atomic<int> local_directories{0};
std::atomic<bool> is_drained{false};

}  // namespace

DrainGuard::DrainGuard() {
  ++local_directories;
  static std::once_flag once;
  std::call_once(once, [] {
    on_preempt([](auto&&...) {
      is_drained = true;
      while (int count = local_directories)
        local_directories.wait(count);  // The grace period bounds this wait.
    });
  });
}

DrainGuard::~DrainGuard() {
  --local_directories;
  local_directories.notify_all();
}

bool node_is_drained() { return is_drained; }
bool must_end() { return is_drained || context().cancelled(); }

}  // namespace troupe::sweep
