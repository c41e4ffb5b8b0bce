// Assigns a node's CPUs to pinned actors and to batch jobs.
//
// Owner: AgentState. Thread: the control thread. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "core/base/resources.h"

namespace troupe {

// A `share` is the part of each CPU that a holder uses, in the units of Resources.
class CpuSlots {
 public:
  explicit CpuSlots(std::vector<int> cpus) : uses_(cpus.size()), cpus_(std::move(cpus)) {}

  // Returns the `count` CPUs that are least used so far, or all CPUs if there are fewer. Among equally used
  // CPUs, it prefers adjacent ones, and then those in `near`, which is sorted. Fractions of a CPU are packed
  // together, so that whole CPUs remain free.
  std::vector<int> take(std::size_t count, const std::vector<int>& near = {},
                        std::int64_t share = Resources::kOne);
  // Records CPUs that an earlier agent has assigned. Both skip the CPUs that this node does not have.
  void adopt(const std::vector<int>& cpus, std::int64_t share);
  void give_back(const std::vector<int>& cpus, std::int64_t share = Resources::kOne) { adopt(cpus, -share); }

 private:
  std::vector<std::int64_t> uses_;  // Parallel to `cpus_`.
  std::vector<int> cpus_;
};

}  // namespace troupe
