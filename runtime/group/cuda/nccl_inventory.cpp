#include <array>

#include "runtime/device/cuda/cuda_library.h"
#include "runtime/device/device_driver.h"
#include "runtime/device/library_search.h"
#include "runtime/group/cuda/nccl_library.h"
#include "runtime/group/gpu_inventory.h"

namespace troupe {
namespace {

void add_gpus(const CudaLibrary& cuda, int count, GpuInventory& inventory) {
  for (int index = 0; index < count; ++index) {
    CUdevice handle = 0;
    std::array<char, 256> name{};
    std::size_t memory = 0;
    if (cuda.get_handle(&handle, index) != CUDA_SUCCESS ||
        cuda.device_name(name.data(), name.size() - 1, handle) != CUDA_SUCCESS ||
        cuda.device_memory(&memory, handle) != CUDA_SUCCESS) {
      inventory.cuda_problem =
          "cuda:" + std::to_string(index) + " does not respond; check dmesg for Xid errors";
      return;
    }
    inventory.gpus.push_back({name.data(), memory});
    for (int peer = 0; peer < index; ++peer) {
      int has_access = 0;
      if (cuda.can_access_peer(&has_access, peer, index) != cudaSuccess || has_access == 0)
        inventory.pairs_without_peer_access.emplace_back(peer, index);
    }
  }
}

}  // namespace

bool is_built_with_gpu_support() { return true; }

GpuInventory take_gpu_inventory() {
  GpuInventory inventory;
  if (auto cuda = CudaLibrary::get()) {
    int version = 0;
    if ((*cuda)->driver_version(&version) == CUDA_SUCCESS)
      inventory.driver_version = cuda_version_text(version);
    if ((*cuda)->runtime_version(&version) == cudaSuccess)
      inventory.runtime_version = cuda_version_text(version);
    inventory.runtime_path = (*cuda)->runtime_path;
    if (DeviceDriver* driver = device_driver()) add_gpus(**cuda, driver->count(), inventory);
  }
  inventory.has_driver = !loaded_copies("libcuda").empty();
  if (device_driver() == nullptr) inventory.cuda_problem = why_no_device_driver();
  if (auto nccl = NcclLibrary::get()) {
    inventory.nccl_version = (*nccl)->version;
    inventory.nccl_path = (*nccl)->path;
  } else {
    inventory.nccl_problem = nccl.error().message;
  }
  return inventory;
}

}  // namespace troupe
