#include "runtime/call/concurrency_groups.h"

#include <algorithm>
#include <utility>

#include "runtime/call/invocation.h"

namespace troupe {

std::size_t ConcurrencyGroups::index_of(const Invocation& call) const {
  const MethodEntry* method = find_method(table_, call.method);
  return method != nullptr ? method->group : 0;
}

bool ConcurrencyGroups::admit(Invocation& call) {
  std::size_t index = index_of(call);
  if (has_free_slot(index))
    occupy(call);
  else if (call.is_timer)
    groups_[index].waiting.push_front(&call);
  else
    groups_[index].waiting.push_back(&call);
  return call.has_group_slot;
}

void ConcurrencyGroups::occupy(Invocation& call) {
  Slots& group = groups_[index_of(call)];
  call.has_group_slot = true;
  ++group.used;
  ++group.admitted;
}

Invocation* ConcurrencyGroups::release(Invocation& call) {
  if (!std::exchange(call.has_group_slot, false)) return nullptr;
  std::size_t index = index_of(call);
  Slots& group = groups_[index];
  --group.used;
  if (group.waiting.empty() || !has_free_slot(index)) return nullptr;
  Invocation* next = group.waiting.front();
  group.waiting.pop_front();
  occupy(*next);
  return next;
}

bool ConcurrencyGroups::remove(Invocation& call) {
  return !call.has_group_slot && std::erase(groups_[index_of(call)].waiting, &call) > 0;
}

Invocation* ConcurrencyGroups::find(const std::function<bool(const Invocation*)>& matches) const {
  for (const Slots& group : groups_) {
    auto found = std::find_if(group.waiting.begin(), group.waiting.end(), matches);
    if (found != group.waiting.end()) return *found;
  }
  return nullptr;
}

std::vector<Invocation*> ConcurrencyGroups::take_all() {
  std::vector<Invocation*> all;
  for (Slots& group : groups_) {
    all.insert(all.end(), group.waiting.begin(), group.waiting.end());
    group.waiting.clear();
  }
  return all;
}

std::optional<std::uint32_t> ConcurrencyGroups::backlog_position() const {
  if (groups_.front().waiting.empty()) return std::nullopt;
  return groups_.front().admitted;
}

}  // namespace troupe
