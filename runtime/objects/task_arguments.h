// Brings the arguments of tasks into a node's memory, in the order that TaskAdmission allows.
//
// Owner: ObjectState, which has one for each lifetime of its store. Thread: the control thread.
#pragma once

#include <kj/async.h>

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "core/control/loop.h"
#include "core/protocol/objects.capnp.h"
#include "runtime/objects/task_admission.h"

namespace troupe {

class ObjectState;

class TaskArguments {
 public:
  using Slots = std::vector<std::uint32_t>;

  TaskArguments(ControlLoop& loop, ObjectState& state, std::uint64_t budget)
      : loop_(loop), state_(state), admission_(budget) {}

  // Resolves when each argument is in memory or has failed. The task stays admitted until release().
  kj::Promise<Slots> prepare(TaskAdmission::Task task);
  void release(TaskAdmission::Key key);
  void release_all_of(std::uint64_t process);

  const TaskAdmission& admission() const { return admission_; }
  bool is_preparing(TaskAdmission::Key key) const { return preparing_.contains(key); }

 private:
  void admit();
  void load(const TaskAdmission::Task& task);

  ControlLoop& loop_;
  ObjectState& state_;
  TaskAdmission admission_;
  std::map<TaskAdmission::Key, kj::Own<kj::PromiseFulfiller<Slots>>> preparing_;
  bool has_timer_ = false;
  std::shared_ptr<int> alive_ = std::make_shared<int>();
};

}  // namespace troupe
