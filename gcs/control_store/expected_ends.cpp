// Tells the scheduler when workers are expected to return their resources, which decides the nodes of a job's
// reservation (docs/design/policy.md).
#include <utility>

#include "gcs/control_store/control_store.h"

namespace troupe::gcs {
namespace {

// Counting a brief wait would move a job's reservation away just before the node becomes free.
constexpr Time kRetainedAfter = 5'000;

}  // namespace

void ControlStore::update_expected_end(std::uint64_t holder) {
  const Allocation* held = allocation(holder);
  if (held == nullptr) return;
  const JobRecord* program = job(held->job);
  ExpectedEnd end{.is_soon = program != nullptr && program->worker_kinds.contains(held->kind),
                  .is_retained = held->is_retained};
  if ((end.is_soon || end.is_retained) && !held->kind.is_gang) {
    const ActorRecord& worker = actors_.at({holder});
    scheduler_.add_unqueued({holder}, held->total, {worker.node, worker.gpus}, now_);
  }
  if (scheduler_.set_expected_end({holder}, end, now_)) settled_changes_ = ~std::uint64_t{0};
}

// One report covers all workers of this kind. If those that are still starting counted as endless, each would
// keep a reservation away from its node, and the next successor would get what becomes free there.
void ControlStore::record_boundary(std::uint64_t holder, const Allocation& allocation) {
  auto program = jobs_.find(allocation.job);
  bool is_new_kind = program != jobs_.end() && program->second.worker_kinds.insert(allocation.kind).second;
  if (!is_new_kind) return update_expected_end(holder);
  for (const auto& [id, other] : allocations_)
    if (other.job == allocation.job) update_expected_end(id);
}

// A worker repeats its loan while it is idle, so this needs no timer.
void ControlStore::record_loan(ActorId worker, bool lends) {
  auto found = allocations_.find(worker.value);
  if (found == allocations_.end()) return;  // It has no resources, or those of a gang.
  Allocation& held = found->second;
  held.idle_since = lends ? std::optional(held.idle_since.value_or(now_)) : std::nullopt;
  bool is_retained = lends && now_ - *held.idle_since >= kRetainedAfter;
  if (std::exchange(held.is_retained, is_retained) != is_retained) update_expected_end(worker.value);
}

}  // namespace troupe::gcs
