// Tells the scheduler when holders are expected to return their resources, which decides the nodes of a job's
// reservation and the requests that may overtake it (docs/design/policy.md).
#include <utility>

#include "gcs/control_store/control_store.h"

namespace troupe::gcs {
namespace {

// Counting a brief wait would move a job's reservation away just before the node becomes free.
constexpr Time kWaitingAfter = 5'000;

}  // namespace

void ControlStore::update_expected_end(std::uint64_t holder) {
  const Allocation* held = allocation(holder);
  if (held == nullptr) return;
  const JobRecord* program = job(held->job);
  ExpectedEnd end{.is_soon = program != nullptr && program->worker_kinds.contains(held->kind),
                  .lends = held->idle_since.has_value(),
                  .is_waiting = held->is_waiting};
  if (scheduler_.set_expected_end({holder}, end)) settled_changes_ = ~std::uint64_t{0};
}

// One report covers all workers of this kind. If those that are still starting counted as endless, each would
// keep a reservation away from its node, and the next successor would get what becomes free there.
void ControlStore::record_boundary(std::uint64_t holder, const Allocation& allocation) {
  auto program = jobs_.find(allocation.job);
  bool is_new_kind = program != jobs_.end() && program->second.worker_kinds.insert(allocation.kind).second;
  if (!is_new_kind) return update_expected_end(holder);
  for (const auto& [id, other] : allocations_.all())
    if (other.job == allocation.job) update_expected_end(id);
}

// A worker repeats its loan while it is idle, so this needs no timer.
void ControlStore::record_loan(ActorId worker, bool lends) {
  Allocation* held = allocations_.find(worker.value);
  if (held == nullptr) return;  // It has no resources of its own.
  held->idle_since = lends ? std::optional(held->idle_since.value_or(now_)) : std::nullopt;
  held->is_waiting = lends && now_ - held->idle_since.value_or(now_) >= kWaitingAfter;
  update_expected_end(worker.value);
}

}  // namespace troupe::gcs
