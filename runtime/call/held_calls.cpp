#include "runtime/call/held_calls.h"

#include "runtime/call/route.h"

namespace troupe {

HeldCalls::HeldCalls() = default;
HeldCalls::~HeldCalls() = default;

bool HeldCalls::holds_one_way_message() const {
  for (const auto& [caller, queue] : queues_) {
    for (const Entry& entry : queue) {
      if (entry.call && !entry.call->state) return true;
    }
  }
  return false;
}

std::size_t HeldCalls::size() const {
  std::size_t count = 0;
  for (const auto& [caller, queue] : queues_) count += queue.size();
  return count;
}

void HeldCalls::reserve(const CallerId& caller, std::shared_ptr<CallSlot> slot) {
  std::deque<Entry>& queue = queues_[caller];
  if (queue.empty()) slot->turn->finish_value();
  queue.push_back({std::move(slot), nullptr});
}

void HeldCalls::add(const CallerId& caller, std::unique_ptr<QueuedCall> call) {
  queues_.at(caller).push_back({nullptr, std::move(call)});
}

std::unique_ptr<QueuedCall> HeldCalls::take_next(const CallerId& caller) {
  auto found = queues_.find(caller);
  if (found == queues_.end()) return nullptr;
  std::deque<Entry>& queue = found->second;
  std::unique_ptr<QueuedCall> call;
  while (!queue.empty() && !call) {
    if (CallSlot* slot = queue.front().slot.get(); slot != nullptr && !slot->is_released) {
      slot->turn->finish_value();
      return nullptr;
    }
    call = std::move(queue.front().call);
    queue.pop_front();
  }
  if (queue.empty()) queues_.erase(found);
  return call;
}

}  // namespace troupe
