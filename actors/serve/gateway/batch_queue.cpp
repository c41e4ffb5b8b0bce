#include "actors/serve/gateway/batch_queue.h"

#include <algorithm>

namespace troupe::serve {

void BatchQueue::add(const Entry& entry, std::uint64_t priority) {
  queues_[priority].push_back(entry);
  ++waiting_;
  rows_ += entry.rows;
}

void BatchQueue::remove(std::uint64_t ticket, std::uint64_t priority) {
  auto queue = queues_.find(priority);
  if (queue == queues_.end()) return;
  auto entry = std::find_if(queue->second.begin(), queue->second.end(),
                            [&](const Entry& one) { return one.ticket == ticket; });
  if (entry == queue->second.end()) return;
  --waiting_;
  rows_ -= entry->rows;
  queue->second.erase(entry);
  if (queue->second.empty()) queues_.erase(queue);
}

BatchQueue::Decision BatchQueue::next(Time now) {
  if (queues_.empty()) return {};
  std::int64_t rows = 0;
  std::size_t taken = 0;
  bool is_full = rules_.rows == 0;
  Time oldest = Time::max();
  for (const auto& [priority, queue] : queues_) {
    for (const Entry& entry : queue) {
      if (taken > 0 && (rules_.rows == 0 || rows + entry.rows > rules_.rows)) {
        is_full = true;
        break;
      }
      rows += entry.rows;
      ++taken;
      oldest = std::min(oldest, entry.came);
    }
    if (is_full) break;
  }
  is_full = is_full || rows >= rules_.rows;
  if (!is_full && now < oldest + rules_.delay) return {{}, oldest + rules_.delay};
  Decision out;
  while (out.batch.size() < taken) {
    auto queue = queues_.begin();
    out.batch.push_back(queue->second.front().ticket);
    queue->second.pop_front();
    if (queue->second.empty()) queues_.erase(queue);
  }
  waiting_ -= taken;
  rows_ -= rows;
  return out;
}

std::chrono::nanoseconds BatchQueue::expected_wait(int workers) const {
  return std::chrono::nanoseconds(static_cast<std::int64_t>(each_ * static_cast<double>(waiting_) / workers));
}

void BatchQueue::computed(std::size_t requests, std::chrono::nanoseconds time) {
  constexpr double kWeight = 0.1;  // of the newest
  double each = static_cast<double>(time.count()) / static_cast<double>(std::max<std::size_t>(requests, 1));
  each_ = each_ == 0 ? each : each_ + kWeight * (each - each_);
}

}  // namespace troupe::serve
