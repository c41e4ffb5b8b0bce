// Cleans up after a supervisor that has left no readable result. Thread-safe. It blocks.
#pragma once

#include <string>

#include "runtime/agent/tasks/task_files.h"

namespace troupe::node_tasks {

// Kills the task's remaining processes, deletes its working copy, and stores the result.
void clean_up_lost_task(const TaskId& id, const std::string& directory, const std::string& users_directory,
                        const TaskResult& result);

}  // namespace troupe::node_tasks
