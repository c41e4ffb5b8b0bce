// Which CPUs of a node the pinned actors have.
//
// Owner: AgentState. Thread: the control thread. Pure.
#pragma once

#include <cstddef>
#include <vector>

namespace troupe {

class CpuSlots {
 public:
  explicit CpuSlots(std::vector<int> cpus) : uses_(cpus.size()), cpus_(std::move(cpus)) {}

  // So many neighbours, those that the fewest have so far; all when there are not as many.
  // Among equally used ones, it prefers the CPUs in `near`, which is sorted.
  std::vector<int> take(std::size_t count, const std::vector<int>& near = {});
  void give_back(const std::vector<int>& cpus);

 private:
  std::vector<int> uses_;  // by place in cpus_
  std::vector<int> cpus_;
};

}  // namespace troupe
