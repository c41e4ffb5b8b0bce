#include "runtime/agent/gpu_topology.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cmath>
#include <set>

#include "core/os/affinity.h"
#include "runtime/agent/nvml.h"

namespace troupe {
namespace {

// "NVIDIA A100-SXM4-80GB" becomes "NVIDIA-A100-SXM4-80GB", as in the Kubernetes label nvidia.com/gpu.product.
std::string model_of_gpu(void* device) {
  std::array<char, 96> text{};
  if (!nvml("nvmlDeviceGetName", device, text.data(), unsigned{text.size() - 1})) return {};
  std::string model = text.data();
  std::ranges::replace_if(model, [](unsigned char c) { return std::isalnum(c) == 0 && c != '.'; }, '-');
  return model;
}

std::string memory_of_gpu(void* device) {
  std::array<unsigned long long, 3> total_free_used{};
  if (!nvml("nvmlDeviceGetMemoryInfo", device, total_free_used.data())) return {};
  return fmt::format("{}GiB", std::llround(static_cast<double>(total_free_used[0]) / (1 << 30)));
}

// Returns 0 if the link is unknown.
std::uint8_t distance_between(void* first, void* second) {
  constexpr int kNvLinkCapability = 2, kMaxLevel = 50;
  int status = -1;
  if (nvml("nvmlDeviceGetP2PStatus", first, second, kNvLinkCapability, &status) && status == 0) return 1;
  int level = 0;  // From 0 for one board, through PCIe switches, to 50 for different NUMA nodes.
  if (!nvml("nvmlDeviceGetTopologyCommonAncestor", first, second, &level)) return 0;
  return static_cast<std::uint8_t>(10 + std::clamp(level, 0, kMaxLevel));
}

std::vector<int> cpus_of_gpu(void* device) {
  constexpr std::size_t kBits = 8 * sizeof(unsigned long);
  std::array<unsigned long, 64> mask{};
  if (!nvml("nvmlDeviceGetCpuAffinity", device, unsigned{mask.size()}, mask.data())) return {};
  std::vector<int> cpus = own_cpus();
  std::erase_if(cpus, [&](std::size_t cpu) {
    return cpu / kBits >= mask.size() || (mask[cpu / kBits] >> cpu % kBits & 1) == 0;
  });
  return cpus;
}

}  // namespace

std::vector<int> GpuTopology::cpus_near(const std::vector<unsigned>& slots) const {
  std::set<int> cpus;
  for (unsigned slot : slots) {
    if (slot >= near_cpus.size() || near_cpus[slot].empty()) return {};
    cpus.insert(near_cpus[slot].begin(), near_cpus[slot].end());
  }
  if (cpus.empty() || cpus.size() == own_cpus().size()) return {};
  return {cpus.begin(), cpus.end()};
}

GpuTopology discover_gpu_topology(unsigned slots) {
  constexpr unsigned kMaxLinkedGpus = 32;
  std::vector<void*> devices(slots);
  for (unsigned slot = 0; slot < slots; ++slot) {
    if (find_nvml_device(slot, devices[slot]) != 0) return {};
  }
  GpuTopology topology;
  std::set<std::string> models, memories;
  for (void* device : devices) {
    models.insert(model_of_gpu(device));
    memories.insert(memory_of_gpu(device));
    topology.near_cpus.push_back(cpus_of_gpu(device));
  }
  if (models.size() == 1 && !models.contains("")) topology.labels.push_back("gpu_model=" + *models.begin());
  if (memories.size() == 1 && !memories.contains("") && !models.contains(""))
    topology.labels.push_back("gpu_memory=" + *memories.begin());
  if (slots < 2 || slots > kMaxLinkedGpus) return topology;
  for (void* first : devices) {
    for (void* second : devices)
      topology.distances.push_back(first == second ? 0 : distance_between(first, second));
  }
  if (std::ranges::count(topology.distances, 0) > slots) topology.distances.clear();
  return topology;
}

}  // namespace troupe
