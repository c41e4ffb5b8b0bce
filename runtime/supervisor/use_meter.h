// Measures the CPU time and the memory of a task, and publishes them in its directory.
//
// Owner: TaskSupervisor. Thread: the only thread of a subreaper.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <string>
#include <vector>

#include "core/cluster/job_use.h"
#include "core/os/memory_meter.h"

namespace troupe::node_tasks {

// Returns the CPU time of the descendants that this process has reaped.
std::int64_t reaped_cpu_ms();

class UseMeter {
 public:
  explicit UseMeter(std::string directory) : directory_(std::move(directory)) {}

  // In both, `attached` are the supervisors of attached commands, and `detached_cpu_ms` is the CPU time of
  // those that have exited. update() does nothing until a measurement is due.
  void update(const std::vector<pid_t>& attached, std::int64_t detached_cpu_ms);
  TaskUse finish(std::int64_t detached_cpu_ms);

 private:
  std::int64_t elapsed_ms() const;

  std::string directory_;
  std::chrono::steady_clock::time_point started_ = std::chrono::steady_clock::now();
  MemoryMeter memory_;
  TaskUse latest_, published_;
  std::uint64_t max_mapped_ = 0;  // The maximum resident bytes of files and shared memory in one process.
};

}  // namespace troupe::node_tasks
