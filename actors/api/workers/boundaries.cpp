#include "actors/api/workers/boundaries.h"

#include <atomic>
#include <future>

#include "actors/api/workers/lending.h"
#include "core/base/clock.h"
#include "runtime/process/process.h"
#include "troupe/context.h"
#include "troupe/detail/give_way.h"

namespace troupe::detail {
namespace {

constexpr std::int64_t kBoundaryIntervalNs = 250'000'000;
constexpr std::chrono::milliseconds kBoundaryAnswerWait{500};

std::atomic<bool> is_asking_at_boundary{false}, is_reservation_wanted{false};
std::atomic<std::int64_t> last_boundary_at{0};

}  // namespace

// While the head is away, the one unanswered question keeps further ones from piling up.
void report_boundary(ActorId worker, bool with_gang, bool waits) {
  if (!Process::running() || Process::get().program() || is_asking_at_boundary.exchange(true)) return;
  auto answered = std::make_shared<std::promise<void>>();
  std::future<void> answer = answered->get_future();
  Process::get().should_give_way(worker, with_gang, [answered](const Result<WantedWorkers>& wanted) {
    if (wanted && !wanted->actors.empty()) is_reservation_wanted = true;
    is_asking_at_boundary = false;
    answered->set_value();
  });
  if (waits) (void)answer.wait_for(kBoundaryAnswerWait);
}

bool must_give_way() { return is_reservation_wanted.load(std::memory_order_relaxed); }

bool should_give_way() {
  if (std::int64_t now = steady_ns(); !must_give_way() && now - last_boundary_at >= kBoundaryIntervalNs) {
    last_boundary_at = now;
    report_boundary(context().id(), !is_in_function(), true);
  }
  return must_give_way();
}

}  // namespace troupe::detail
