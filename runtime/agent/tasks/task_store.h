// The directory that holds a node's tasks (task_files.h), and the retention of their logs.
//
// Owner: TaskHost. Thread: the control thread. Files are deleted on a thread of its own.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "core/control/background.h"
#include "runtime/agent/tasks/task_files.h"

namespace troupe::node_tasks {

enum class DirectoryUse {
  exclusive,  // The directory belongs to this node.
  // Its siblings belong to other nodes. If it is in use, the node takes PATH.1, PATH.2 and so on, and it
  // prefers any of these directories that has running tasks.
  named,
  unnamed,  // The same, but the node does not wait for PATH to become free.
};

class TaskStore {
 public:
  // Creates and locks the directory. It also starts to delete siblings that have been unused for a week.
  static Result<std::unique_ptr<TaskStore>> open(const std::string& path, DirectoryUse use,
                                                 std::size_t max_kept_logs);
  TaskStore(std::string root, UniqueFd lock) : root_(std::move(root)), lock_(std::move(lock)) {}

  std::string directory_of(const TaskId& id) const { return root_ + "/" + id.name(); }

  // Returns the tasks of earlier agents whose results no head has acknowledged. Call it once, first.
  std::vector<TaskId> recover();
  // Records that a head has the task's result. The directory is deleted now if the log is empty, or else
  // later.
  void retire(const TaskId& id);
  // Lets another agent open the directory. The caller must start no more tasks.
  void unlock() { lock_.reset(); }

 private:
  struct KeptLog {
    std::string directory;
    std::uint64_t bytes;
  };
  void in_background(std::function<void()> work);
  void keep_log(const std::string& directory);

  std::string root_;
  UniqueFd lock_;
  std::size_t max_kept_logs_ = 0;
  std::deque<KeptLog> kept_;  // The oldest is first. Only the background thread uses these two.
  std::uint64_t kept_bytes_ = 0;
  Background background_;  // It is last because it uses the other members.
};

}  // namespace troupe::node_tasks
