#include "runtime/agent/nvml.h"

#include <cctype>
#include <cstdlib>
#include <string>

#include "runtime/agent/machine.h"

namespace troupe {

int find_nvml_device(unsigned slot, void*& device) {
  static const int initialized = nvml_status("nvmlInit_v2");
  if (initialized != 0) return initialized;
  std::string name = devices_of({slot}, std::getenv("CUDA_VISIBLE_DEVICES"));
  if (std::isdigit(static_cast<unsigned char>(name[0])) == 0)
    return nvml_status("nvmlDeviceGetHandleByUUID", name.c_str(), &device);
  auto index = static_cast<unsigned>(std::strtoul(name.c_str(), nullptr, 10));
  return nvml_status("nvmlDeviceGetHandleByIndex_v2", index, &device);
}

}  // namespace troupe
