// The part of WorkerPool that bounds the number of workers (worker_limit.h).
#include <fmt/core.h>

#include <algorithm>

#include "actors/api/workers/worker_pool.h"
#include "core/base/log.h"

namespace troupe::detail {
namespace {

std::size_t count_slots(const std::vector<NodeSummary>& nodes, const Resources& each) {
  std::size_t slots = 0;
  for (const NodeSummary& node : nodes) {
    std::size_t there = node.alive ? WorkerLimit::kMaxSlots : 0;
    for (const auto& [name, units] : each.all()) {
      if (units > 0) there = std::min(there, static_cast<std::size_t>(node.total.units(name) / units));
    }
    slots += there;
  }
  return slots;
}

}  // namespace

bool WorkerPool::admits_member(std::int64_t now) {
  if (rules_.fixed) return true;
  std::size_t workers = plan_.members_and_requests();
  if (limit_.should_count_slots(workers, now) && Process::running()) {
    Process::get().nodes([weak = weak_from_this(), &lane = lane_](Result<std::vector<NodeSummary>> nodes) {
      if (!nodes) return;
      lane.post_function([weak, all = std::move(*nodes)] {
        auto self = weak.lock();
        if (!self) return;
        self->limit_.set_slots(count_slots(all, self->trade_.resources));
        self->work();
      });
    });
  }
  if (!limit_.admits(workers, plan_.has_requests(), now)) return false;
  if (workers >= 2 * limit_.bound() && !std::exchange(has_warned_of_limit_, true)) {
    log(Level::warning,
        fmt::format("{} functions are waiting and none finishes, so further workers start slowly; pending "
                    "functions: {}",
                    workers, plan_.waiting()));
  }
  return true;
}

}  // namespace troupe::detail
