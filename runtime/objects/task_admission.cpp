#include "runtime/objects/task_admission.h"

#include <algorithm>

namespace troupe {

void TaskAdmission::release(Key key, std::int64_t now) {
  waiting_.remove_if([&](const Task& task) { return task.key == key; });
  auto task =
      std::find_if(admitted_.begin(), admitted_.end(), [&](const Task& one) { return one.key == key; });
  if (task == admitted_.end()) return;
  for (const auto& [id, size] : task->arguments) {
    if (--readers_[id] > 0) continue;
    readers_.erase(id);
    used_ -= size;
  }
  admitted_.erase(task);
  changed_at_ = now;
}

std::vector<const TaskAdmission::Task*> TaskAdmission::admit(std::int64_t now) {
  std::vector<const Task*> admitted;
  while (!waiting_.empty()) {
    const Task& task = waiting_.front();
    std::uint64_t added = 0;
    for (const auto& [id, size] : task.arguments) added += readers_.contains(id) ? 0 : size;
    bool is_stalled = now - std::max(changed_at_, task.since) >= kStall;
    if (!admitted_.empty() && added > 0 && used_ + added > budget_ && !is_stalled) break;
    for (const auto& [id, size] : task.arguments) used_ += readers_[id]++ == 0 ? size : 0;
    changed_at_ = now;
    admitted_.splice(admitted_.end(), waiting_, waiting_.begin());
    admitted.push_back(&task);
  }
  return admitted;
}

}  // namespace troupe
