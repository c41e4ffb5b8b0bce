// Turns the head's description of a task into the orders for its supervisor. Pure and thread-safe.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "runtime/agent/tasks/launch.h"
#include "runtime/agent/tasks/task_environment.h"

namespace troupe::node_tasks {

struct OutputNameFields {
  std::uint64_t job = 0;
  std::uint64_t array_job = 0;
  std::int64_t array_index = -1;  // Outside an array, %A is the job and %a is 0.
  std::uint32_t node_rank = 0;
  std::string node_name = {};
};

// Expands %j, %A, %a, %n, %N and %%. One digit after the % pads a number with zeros to that width. Without %n
// or %N, a node rank R above 0 appends ".R", except to /dev/null.
std::string output_file_name(std::string_view pattern, const OutputNameFields& fields);

Launch plan_task(wire::Task::Reader task, const NodeSettings& node, const std::string& directory);

// The command gets the environment of the task's first process.
Launch plan_attached_command(wire::Task::Reader task, wire::ExecRequest::Reader request,
                             const NodeSettings& node, const std::string& directory);

}  // namespace troupe::node_tasks
