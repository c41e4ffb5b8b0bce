#include "runtime/call/held_calls.h"

#include "runtime/call/route.h"

namespace troupe {

HeldCalls::HeldCalls() = default;
HeldCalls::~HeldCalls() = default;

std::size_t HeldCalls::count_before(std::uint64_t number) const {
  std::size_t count = 0;
  for (const auto& [caller, queue] : queues_)
    for (const Entry& entry : queue) count += entry.number < number;
  return count;
}

void HeldCalls::reserve(const CallerId& caller, std::uint64_t number, std::shared_ptr<CallSlot> slot) {
  std::deque<Entry>& queue = queues_[caller];
  if (queue.empty()) slot->turn->finish_value();
  queue.push_back({number, std::move(slot), nullptr});
}

void HeldCalls::add(const CallerId& caller, std::uint64_t number, std::unique_ptr<QueuedCall> call) {
  queues_.at(caller).push_back({number, nullptr, std::move(call)});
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
