#include "runtime/agent/gpu_devices.h"

#include <sys/sysmacros.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <set>

#include "core/text/strings.h"

namespace troupe {
namespace {

constexpr unsigned kNvidiaMajor = 195;

struct GpuDevice {
  std::string index;  // It is empty if NVML does not list the GPU.
  std::string uuid;
  dev_t device = 0;
  bool is_allowed = false;
};

// The directories are named after PCI addresses, whose order is that of the driver's indexes.
std::vector<GpuDevice> list_gpu_devices(const std::vector<std::string>& usable, const std::string& root) {
  std::set<std::filesystem::path> directories;
  std::error_code error;
  for (std::filesystem::directory_iterator at(root + "/proc/driver/nvidia/gpus", error), end;
       !error && at != end; at.increment(error))
    directories.insert(at->path());
  std::vector<GpuDevice> gpus;
  int next_index = 0;
  for (const std::filesystem::path& directory : directories) {
    GpuDevice gpu;
    std::ifstream information(directory / "information");
    for (std::string line; std::getline(information, line);) {
      std::string value = line.substr(line.find_last_of(" \t") + 1);
      if (line.starts_with("GPU UUID:")) gpu.uuid = value;
      if (line.starts_with("Device Minor:"))
        gpu.device = makedev(kNvidiaMajor, std::strtoul(value.c_str(), nullptr, 10));
    }
    if (usable.empty() || std::ranges::count(usable, gpu.uuid) > 0) gpu.index = std::to_string(next_index++);
    gpus.push_back(std::move(gpu));
  }
  return gpus;
}

}  // namespace

GpuAccess plan_gpu_access(const std::string& visible, const std::vector<std::string>& usable,
                          const std::string& root) {
  std::vector<GpuDevice> gpus = list_gpu_devices(usable, root);
  GpuAccess access;
  for (const std::string& entry : text::split(visible, ',')) {
    auto gpu = std::ranges::find_if(gpus, [&](const GpuDevice& one) {
      return !one.index.empty() &&
             (one.index == entry || (entry.starts_with("GPU-") && one.uuid.starts_with(entry)));
    });
    if (gpu == gpus.end() || gpu->uuid.empty()) return {{}, visible};
    gpu->is_allowed = true;
    access.visible += (access.visible.empty() ? "" : ",") + gpu->uuid;
  }
  int next = 0;
  for (const GpuDevice& gpu : gpus) {
    if (gpu.is_allowed) access.numbers += (access.numbers.empty() ? "" : ",") + std::to_string(next++);
    if (!gpu.is_allowed && gpu.device != 0) access.denied.push_back(gpu.device);
  }
  return access;
}

}  // namespace troupe
