// Decides when the tasks of a node may load their arguments. Tasks are admitted in order, while the distinct
// arguments of all admitted tasks fit the budget. One task is always admitted. So is the next one if nothing
// has changed for kStall, because the admitted tasks may be waiting for it.
//
// Pure. Owner: TaskArguments. Times are milliseconds.
#pragma once

#include <cstdint>
#include <list>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "runtime/objects/object_id.h"

namespace troupe {

class TaskAdmission {
 public:
  static constexpr std::int64_t kStall = 30'000;

  using Key = std::pair<std::uint64_t, std::uint64_t>;  // The process and its ticket.
  struct Task {
    Key key;
    std::string name;
    std::vector<std::pair<ObjectId, std::uint64_t>> arguments;  // With their sizes.
    std::int64_t since = 0;
  };

  explicit TaskAdmission(std::uint64_t budget) : budget_(budget) {}

  void request(Task task) { waiting_.push_back(std::move(task)); }
  void release(Key key, std::int64_t now);           // The task may be waiting, admitted or unknown.
  std::vector<const Task*> admit(std::int64_t now);  // Returns the tasks that have just been admitted.

  std::uint64_t budget() const { return budget_; }
  const std::list<Task>& waiting() const { return waiting_; }
  const std::list<Task>& admitted() const { return admitted_; }

 private:
  std::uint64_t budget_, used_ = 0;
  std::int64_t changed_at_ = 0;
  std::list<Task> waiting_, admitted_;
  std::unordered_map<ObjectId, int> readers_;  // The number of admitted tasks that have this argument.
};

}  // namespace troupe
