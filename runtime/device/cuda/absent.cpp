// In place of cuda_driver.cpp in builds without CUDA.
#include "runtime/device/device_driver.h"

namespace troupe {

DeviceDriver* cuda_device_driver(std::string& why) {
  why =
      "this build of Troupe has no GPU support, because the headers of CUDA and NCCL were missing or "
      "TROUPE_CUDA was OFF; install the wheel troupe-cluster, or run tools/lib/gpu_headers and build again";
  return nullptr;
}

}  // namespace troupe
