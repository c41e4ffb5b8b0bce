// In place of the NCCL sources in builds without CUDA.
#include "runtime/device/device_driver.h"
#include "runtime/group/gpu_inventory.h"
#include "runtime/group/nccl_path.h"

namespace troupe {

Result<std::unique_ptr<StreamPath>> make_nccl_path(int, int, const std::string&) {
  return Error(ErrorKind::infeasible, "cannot form a GPU group: " + why_no_device_driver());
}

bool gpu_groups_are_closing() { return false; }

bool is_built_with_gpu_support() { return false; }

GpuInventory take_gpu_inventory() { return {.cuda_problem = why_no_device_driver()}; }

}  // namespace troupe
