#include "actors/serve/scheduler/batch_queue.h"

#include <algorithm>

namespace troupe::serve {

void BatchQueue::add(const Entry& entry, std::uint64_t priority) {
  queues_[priority].push_back(entry);
  ++waiting_;
  rows_ += entry.rows;
  alone_ += entry.kind == 0 ? 1 : 0;
}

void BatchQueue::forget(const Entry& entry) {
  --waiting_;
  rows_ -= entry.rows;
  alone_ -= entry.kind == 0 ? 1 : 0;
}

void BatchQueue::remove(std::uint64_t ticket, std::uint64_t priority) {
  auto queue = queues_.find(priority);
  if (queue == queues_.end()) return;
  auto entry = std::find_if(queue->second.begin(), queue->second.end(),
                            [&](const Entry& one) { return one.ticket == ticket; });
  if (entry == queue->second.end()) return;
  forget(*entry);
  queue->second.erase(entry);
  if (queue->second.empty()) queues_.erase(queue);
}

BatchQueue::Decision BatchQueue::next(Time now, std::int64_t idle_workers) {
  if (queues_.empty()) return {};
  if (rows_ < rules_.rows && alone_ == 0) {
    Time oldest = Time::max();
    for (const auto& [priority, queue] : queues_) oldest = std::min(oldest, queue.front().arrived);
    if (now < oldest + rules_.delay) return {{}, oldest + rules_.delay};
  }
  std::uint64_t kind = rules_.rows == 0 ? 0 : queues_.begin()->second.front().kind;
  std::int64_t free_rows = std::min(rules_.rows, (rows_ + idle_workers - 1) / idle_workers);
  Decision out;
  bool is_complete = false;
  for (auto queue = queues_.begin(); queue != queues_.end() && !is_complete;) {
    std::deque<Entry>& entries = queue->second;
    for (auto entry = entries.begin(); entry != entries.end() && !is_complete;) {
      if (out.batch.empty() || (entry->kind == kind && entry->rows <= free_rows)) {
        out.batch.push_back(entry->ticket);
        free_rows -= entry->rows;
        forget(*entry);
        entry = entries.erase(entry);
        is_complete = kind == 0;
      } else if (entry->kind != kind || idle_workers > 1) {
        // It has counted toward this batch, so it does not wait for another one to fill.
        if (entry->kind == kind) free_rows = 0;  // Later requests must not overtake it.
        (entry++)->arrived = Time::min();
        // With two batches waiting, the next one is due anyway.
        is_complete = free_rows <= 0 && rows_ >= 2 * rules_.rows;
      } else {
        is_complete = true;
      }
    }
    queue = entries.empty() ? queues_.erase(queue) : std::next(queue);
  }
  return out;
}

std::chrono::nanoseconds BatchQueue::expected_wait(int workers) const {
  if (rules_.rows == 0) return median_ * static_cast<std::int64_t>(waiting_) / workers;
  return median_ * (rows_ / rules_.rows) / workers;
}

void BatchQueue::computed(std::size_t requests, std::chrono::nanoseconds time) {
  if (requests == 0) return;
  recent_[measured_++ % recent_.size()] = time;
  auto sorted = recent_;
  auto count = static_cast<std::ptrdiff_t>(std::min(measured_, sorted.size()));
  std::nth_element(sorted.begin(), sorted.begin() + (count - 1) / 2, sorted.begin() + count);
  median_ = sorted[static_cast<std::size_t>((count - 1) / 2)];
}

}  // namespace troupe::serve
