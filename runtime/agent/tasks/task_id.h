// Identifies a task: the part of a batch job's attempt that runs on one node. Pure and thread-safe.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>

#include "core/protocol/cluster.capnp.h"

namespace troupe::node_tasks {

struct TaskId {
  std::uint64_t job = 0;
  std::uint32_t attempt = 0;
  std::uint32_t rank = 0;
  std::int64_t started_unix_ms = 0;

  static TaskId read(wire::TaskKey::Reader from);
  void write(wire::TaskKey::Builder to) const;

  // "JOB.ATTEMPT.RANK.STARTED" is the name of the task's directory and the value of TROUPE_TASK.
  std::string name() const;
  std::string cgroup() const { return "task-" + name(); }  // See JobCgroup.
  // The private TMPDIR. The task's own directory would be too long for the paths of sockets.
  std::string temporary_directory() const { return "/tmp/troupe-job-" + name(); }
  static std::optional<TaskId> parse(const std::string& name);

  auto operator<=>(const TaskId&) const = default;  // NOLINT(modernize-use-nullptr): a false positive
};

}  // namespace troupe::node_tasks
