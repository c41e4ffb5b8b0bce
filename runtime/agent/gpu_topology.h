// Discovers the models of a node's GPUs, the links between them, and the CPUs near them, through NVML.
//
// Any thread that may block can call it. A property that NVML does not report stays empty.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace troupe {

struct GpuTopology {
  std::vector<std::string> labels;          // gpu_model=… and gpu_memory=…, if all GPUs agree on them.
  std::vector<std::uint8_t> distances;      // A row-major matrix by slot: 1 for NVLink, and more for PCIe.
  std::vector<std::vector<int>> near_cpus;  // By slot: the allowed CPUs of the GPU's NUMA node.

  // Returns the CPUs near any of these GPUs, or none if they are unknown or all of the node's CPUs.
  std::vector<int> cpus_near(const std::vector<unsigned>& slots) const;
};

GpuTopology discover_gpu_topology(unsigned slots);

}  // namespace troupe
