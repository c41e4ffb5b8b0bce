// The GPUs and GPU libraries that this process can use, for diagnostics.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace troupe {

struct GpuInventory {
  struct Gpu {
    std::string name;
    std::uint64_t memory = 0;
  };

  bool has_driver = false;
  std::string cuda_problem, nccl_problem;  // Empty if the library is usable.
  std::string driver_version;              // The newest CUDA version that the driver supports.
  std::string runtime_version, runtime_path;
  std::string nccl_version, nccl_path;
  std::vector<Gpu> gpus;
  std::vector<std::pair<int, int>> pairs_without_peer_access;
};

// Without it, why_no_device_driver() says what to do.
bool is_built_with_gpu_support();

// Loads the libraries, but creates no CUDA context, so it uses no memory on busy GPUs. Thread-safe.
GpuInventory take_gpu_inventory();

}  // namespace troupe
