// Decides when the tasks of a node may load their arguments. Tasks are admitted in order, while the distinct
// arguments of all admitted tasks fit the budget. One task is always admitted, and so is any that adds
// little. If the queue has not moved for kStall, the oldest task stops counting, because it may be waiting
// for a later one.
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
    bool is_counted = false;
  };

  explicit TaskAdmission(std::uint64_t budget) : budget_(budget) {}

  void request(Task task) { waiting_.push_back(std::move(task)); }
  void release(Key key);                             // The task may be waiting, admitted or unknown.
  std::vector<const Task*> admit(std::int64_t now);  // Returns the tasks that have just been admitted.

  std::uint64_t budget() const { return budget_; }
  const std::list<Task>& waiting() const { return waiting_; }
  const std::list<Task>& admitted() const { return admitted_; }

 private:
  std::uint64_t added_by(const Task& task) const;
  void stop_counting(Task& task);

  std::uint64_t budget_, used_ = 0;
  std::int64_t changed_at_ = 0;  // When the queue last moved.
  std::list<Task> waiting_, admitted_;
  std::unordered_map<ObjectId, int> readers_;  // The number of counted tasks that have this argument.
};

}  // namespace troupe
