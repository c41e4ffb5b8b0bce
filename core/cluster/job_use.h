// What the processes of a batch job actually use, as opposed to what the job reserves.
//
// These are plain values, which any thread may use. Durations are milliseconds, and memory is in bytes.
#pragma once

#include <cstdint>
#include <vector>

#include "core/protocol/jobs.capnp.h"

namespace troupe {

// core/protocol/jobs.capnp describes the fields of these three.
struct TaskUse {
  std::int64_t elapsed = 0, cpu_time = 0;
  double cpus = 0;
  std::uint64_t memory = 0, peak_memory = 0;
  double gpu_busy = -1;
  std::uint64_t gpu_memory = 0;

  bool is_measured() const { return elapsed > 0; }
};

// It is small, because the head keeps the samples of many finished jobs.
struct UseSample {
  std::uint32_t seconds = 0;
  float cpus = 0;
  std::uint32_t memory_mib = 0;
  float gpu_busy = -1;
  std::uint32_t readings = 1;
};

struct AttemptUse {
  static constexpr std::size_t kMaxSamples = 64;

  std::vector<TaskUse> tasks;
  double gpu_busy_time = 0;
  std::int64_t gpu_measured_time = 0;
  std::uint64_t peak_gpu_memory = 0;
  std::vector<UseSample> samples;
  std::uint32_t sample_seconds = 1;

  // Takes a task's report. Returns whether the task has entered another minute, at which the head stores it.
  bool add(std::uint32_t rank, const TaskUse& use, bool has_ended);

  // These are the sums over the tasks.
  std::int64_t cpu_time() const;
  std::int64_t task_time() const;
  // These are the maximums over the tasks, which compare with the request for each node.
  std::uint64_t memory() const;
  std::uint64_t peak_memory() const;
};

TaskUse read_task_use(wire::TaskUse::Reader from);
void write_task_use(wire::TaskUse::Builder to, const TaskUse& from);
AttemptUse read_attempt_use(wire::AttemptUse::Reader from);
void write_attempt_use(wire::AttemptUse::Builder to, const AttemptUse& from);

}  // namespace troupe
