// In place of the NCCL sources in builds without CUDA.
#include "runtime/device/device_driver.h"
#include "runtime/group/gpu_inventory.h"
#include "runtime/group/nccl_path.h"

namespace troupe {

Result<std::unique_ptr<StreamPath>> make_nccl_path(int, int, const std::string&) {
  return Error(ErrorKind::infeasible,
               "a GPU group requires a build with CUDA and NCCL: install both and configure with "
               "-DTROUPE_CUDA=ON, or use CPU tensors");
}

bool gpu_groups_are_closing() { return false; }

GpuInventory take_gpu_inventory() { return {.cuda_problem = why_no_device_driver()}; }

}  // namespace troupe
