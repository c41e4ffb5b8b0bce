#include "gcs/control_store/allocation_table.h"

#include <algorithm>

namespace troupe::gcs {
namespace {

UsageInterval usage_until(const Allocation& allocation, Time end) {
  const AllocationTerms& terms = allocation.terms;
  end = std::max(end, terms.since);
  double seconds = static_cast<double>(end - terms.since) / 1000;
  return {terms.since,
          end,
          {terms.user, allocation.queue, 1, seconds * allocation.total.amount("cpu"),
           seconds * allocation.total.amount("gpu"), seconds / 3600 * terms.price}};
}

// An actor without resources has an allocation only for its time limit.
bool is_charged(const Allocation& allocation) { return allocation.kind.is_gang || !allocation.total.empty(); }

}  // namespace

Allocation& AllocationTable::open(Holder holder, Allocation allocation) {
  if (job_of_gang({holder})) ++running_batch_jobs_[{allocation.terms.user, allocation.queue}];
  allocation.kind.amounts = allocation.total.all();
  return allocations_[holder] = std::move(allocation);
}

std::vector<std::uint64_t> AllocationTable::close(Holder holder, Time ended) {
  auto entry = allocations_.extract(holder);
  if (!entry) return {};
  const Allocation& allocation = entry.mapped();
  deadlines_.erase({allocation.deadline, holder});
  auto running = running_batch_jobs_.find({allocation.terms.user, allocation.queue});
  if (job_of_gang({holder}) && running != running_batch_jobs_.end() && --running->second == 0)
    running_batch_jobs_.erase(running);
  if (!is_charged(allocation)) return {};
  return ledger_.add(usage_until(allocation, ended));
}

std::vector<std::uint64_t> AllocationTable::forget_all() {
  allocations_.clear();
  deadlines_.clear();
  running_batch_jobs_.clear();
  return ledger_.clear();
}

Allocation* AllocationTable::find(Holder holder) {
  auto found = allocations_.find(holder);
  return found == allocations_.end() ? nullptr : &found->second;
}

const Allocation* AllocationTable::find(Holder holder) const {
  auto found = allocations_.find(holder);
  return found == allocations_.end() ? nullptr : &found->second;
}

std::uint32_t AllocationTable::running_batch_jobs(const std::string& user, const std::string& queue) const {
  auto found = running_batch_jobs_.find({user, queue});
  return found == running_batch_jobs_.end() ? 0 : found->second;
}

void AllocationTable::set_deadline(Holder holder, Time deadline) {
  deadlines_.erase({std::exchange(allocations_.at(holder).deadline, deadline), holder});
  if (deadline != 0) deadlines_.emplace(deadline, holder);
}

std::optional<Time> AllocationTable::next_deadline() const {
  return deadlines_.empty() ? std::nullopt : std::optional(deadlines_.begin()->first);
}

std::optional<AllocationTable::Holder> AllocationTable::take_expired(Time now) {
  if (deadlines_.empty() || deadlines_.begin()->first > now) return std::nullopt;
  return deadlines_.extract(deadlines_.begin()).value().second;
}

std::vector<UsageInterval> AllocationTable::open_usage(Time now) const {
  std::vector<UsageInterval> open;
  for (const auto& [holder, allocation] : allocations_)
    if (is_charged(allocation)) open.push_back(usage_until(allocation, now));
  return open;
}

}  // namespace troupe::gcs
