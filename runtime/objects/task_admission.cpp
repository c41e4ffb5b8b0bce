#include "runtime/objects/task_admission.h"

#include <algorithm>

namespace troupe {

void TaskAdmission::stop_counting(Task& task) {
  if (!std::exchange(task.is_counted, false)) return;
  for (const auto& [id, size] : task.arguments) {
    if (--readers_[id] > 0) continue;
    readers_.erase(id);
    used_ -= size;
  }
}

void TaskAdmission::release(Key key) {
  waiting_.remove_if([&](const Task& task) { return task.key == key; });
  auto task =
      std::find_if(admitted_.begin(), admitted_.end(), [&](const Task& one) { return one.key == key; });
  if (task == admitted_.end()) return;
  stop_counting(*task);
  admitted_.erase(task);
}

std::uint64_t TaskAdmission::added_by(const Task& task) const {
  std::uint64_t added = 0;
  for (const auto& [id, size] : task.arguments) added += readers_.contains(id) ? 0 : size;
  return added;
}

std::vector<const TaskAdmission::Task*> TaskAdmission::admit(std::int64_t now) {
  constexpr std::uint64_t kLittle = 64;  // As a fraction of the budget.
  if (!waiting_.empty() && now - std::max(changed_at_, waiting_.front().since) >= kStall) {
    auto oldest =
        std::find_if(admitted_.begin(), admitted_.end(), [](const Task& task) { return task.is_counted; });
    if (oldest != admitted_.end()) stop_counting(*oldest);
    changed_at_ = now;
  }
  std::vector<const Task*> admitted;
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    auto task = next++;
    std::uint64_t added = added_by(*task);
    task->is_counted = task == waiting_.begin() && (used_ == 0 || added == 0 || used_ + added <= budget_);
    if (!task->is_counted && added > budget_ / kLittle) continue;
    if (task->is_counted) {
      for (const auto& [id, size] : task->arguments) used_ += readers_[id]++ == 0 ? size : 0;
      changed_at_ = now;
    }
    admitted.push_back(&*task);
    admitted_.splice(admitted_.end(), waiting_, task);
  }
  return admitted;
}

}  // namespace troupe
