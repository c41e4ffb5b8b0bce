#include "runtime/objects/task_arguments.h"

#include "core/control/kj_error.h"
#include "runtime/objects/object_state.h"

namespace troupe {

kj::Promise<TaskArguments::Slots> TaskArguments::prepare(TaskAdmission::Task task) {
  if (admission_.waiting().size() + admission_.admitted().size() >= kObjectProcesses ||
      task.arguments.size() > kObjectSlots)
    return kj_exception(Error(ErrorKind::overloaded, "the object store has too many tasks to prepare"));
  auto pair = kj::newPromiseAndFulfiller<Slots>();
  release(task.key);  // The process has used its ticket again.
  preparing_.emplace(task.key, kj::mv(pair.fulfiller));
  admission_.request(std::move(task));
  admit();
  return kj::mv(pair.promise);
}

void TaskArguments::release(TaskAdmission::Key key) {
  if (auto preparing = preparing_.extract(key)) preparing.mapped()->fulfill({});
  admission_.release(key);
  admit();
}

void TaskArguments::release_all_of(std::uint64_t process) {
  std::vector<TaskAdmission::Key> keys;
  for (const auto* tasks : {&admission_.waiting(), &admission_.admitted()}) {
    for (const TaskAdmission::Task& task : *tasks) {
      if (task.key.first == process) keys.push_back(task.key);
    }
  }
  for (TaskAdmission::Key key : keys) release(key);
}

void TaskArguments::admit() {
  for (const TaskAdmission::Task* task : admission_.admit(state_.now())) load(*task);
  if (admission_.waiting().empty() || std::exchange(has_timer_, true)) return;
  auto check = [this, alive = std::weak_ptr<int>(alive_)] {
    if (alive.expired()) return;
    has_timer_ = false;
    admit();
  };
  loop_.spawn("admitting tasks", loop_.timer().afterDelay(1 * kj::SECONDS).then(kj::mv(check)));
}

// Each argument stays pinned until all have arrived. The task reports a failure when it reads that argument.
void TaskArguments::load(const TaskAdmission::Task& task) {
  std::vector<ObjectId> ids;
  ids.reserve(task.arguments.size());
  for (const auto& [id, size] : task.arguments) ids.push_back(id);
  auto finish = [this, alive = std::weak_ptr<int>(alive_),
                 key = task.key](const ObjectState::Regions& regions) {
    if (alive.expired()) return;
    Slots slots;
    for (const auto& region : regions) slots.push_back(region ? region->slot : 0);
    if (auto preparing = preparing_.extract(key)) preparing.mapped()->fulfill(std::move(slots));
  };
  loop_.spawn("loading the arguments of a task", state_.read_all(ids).then(kj::mv(finish)));
}

}  // namespace troupe
