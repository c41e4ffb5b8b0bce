#include "actors/sweep/trial/drain.h"

#include <atomic>
#include <mutex>

#include "troupe/context.h"
#include "troupe/gang.h"

namespace troupe::sweep {
namespace {

std::atomic<int> directories_away{0};
std::atomic<bool> is_drained{false};

}  // namespace

DrainGuard::DrainGuard() {
  ++directories_away;
  static std::once_flag once;
  std::call_once(once, [] {
    on_preempt([](auto&&...) {
      is_drained = true;
      while (int away = directories_away) directories_away.wait(away);  // the notice is its limit
    });
  });
}

DrainGuard::~DrainGuard() {
  --directories_away;
  directories_away.notify_all();
}

bool node_is_drained() { return is_drained; }
bool must_end() { return is_drained || context().cancelled(); }

}  // namespace troupe::sweep
