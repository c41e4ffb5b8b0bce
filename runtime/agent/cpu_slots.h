// Assigns a node's CPUs to pinned actors.
//
// Owner: AgentState. Thread: the control thread. Pure.
#pragma once

#include <cstddef>
#include <vector>

namespace troupe {

class CpuSlots {
 public:
  explicit CpuSlots(std::vector<int> cpus) : uses_(cpus.size()), cpus_(std::move(cpus)) {}

  // Returns `count` adjacent CPUs that are least used so far, or all CPUs if there are fewer. Among equally
  // used CPUs, it prefers those in `near`, which is sorted.
  std::vector<int> take(std::size_t count, const std::vector<int>& near = {});
  void give_back(const std::vector<int>& cpus);

 private:
  std::vector<int> uses_;  // Parallel to `cpus_`.
  std::vector<int> cpus_;
};

}  // namespace troupe
