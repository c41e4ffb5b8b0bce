#include "runtime/agent/visible_gpus.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>

#include "core/os/process.h"
#include "core/text/strings.h"
#include "runtime/agent/nvml.h"

namespace troupe {
namespace {

struct GpuCard {
  std::string uuid;  // It is empty if unknown.
  bool is_cut = false;
  std::vector<std::string> instances;
};

std::string uuid_of(void* device) {
  char text[96] = "";
  return nvml("nvmlDeviceGetUUID", device, text, unsigned{sizeof text}) ? text : "";
}

GpuCard card_at(unsigned index) {
  void* device = nullptr;
  if (!nvml("nvmlDeviceGetHandleByIndex_v2", index, &device)) return {};
  GpuCard card{uuid_of(device)};
  unsigned mode = 0, pending = 0, max = 0;
  card.is_cut = nvml("nvmlDeviceGetMigMode", device, &mode, &pending) && mode == 1;
  if (card.is_cut) nvml("nvmlDeviceGetMaxMigDeviceCount", device, &max);
  for (unsigned i = 0; i < max; ++i) {  // The indexes may have gaps.
    void* instance = nullptr;
    if (nvml("nvmlDeviceGetMigDeviceHandleByIndex", device, i, &instance))
      card.instances.push_back(uuid_of(instance));
  }
  return card;
}

std::vector<GpuCard> find_cards() {
  std::vector<GpuCard> all;
  if (nvml("nvmlInit_v2")) {
    unsigned count = 0;
    bool is_known = nvml("nvmlDeviceGetCount_v2", &count);
    for (unsigned i = 0; i < count; ++i) all.push_back(card_at(i));
    nvml("nvmlShutdown");
    if (is_known) return all;
  }
  std::error_code bad;
  for (std::filesystem::directory_iterator at("/dev", bad), end; !bad && at != end; at.increment(bad)) {
    std::string name = at->path().filename().string();
    if (name.starts_with("nvidia") && text::is_digits(name.substr(6))) all.emplace_back();
  }
  return all;
}

const std::vector<GpuCard>& gpu_cards() {
  static const std::vector<GpuCard> all = find_cards();
  return all;
}

// With MIG instances, CUDA numbers the cards differently from NVML.
std::vector<std::string> gpus_of_card(std::size_t index) {
  const GpuCard& card = gpu_cards()[index];
  if (card.is_cut) return card.instances;
  return {has_mig() ? card.uuid : std::to_string(index)};
}

// `entry` is an index or the prefix of a UUID.
std::vector<std::string> gpus_named(const std::string& entry) {
  if (text::is_digits(entry)) {
    std::size_t index = std::strtoul(entry.c_str(), nullptr, 10);
    return index < gpu_cards().size() ? gpus_of_card(index) : std::vector<std::string>();
  }
  if (!entry.starts_with("GPU-") && !entry.starts_with("MIG-")) return {};
  for (std::size_t i = 0; i < gpu_cards().size(); ++i) {
    const GpuCard& card = gpu_cards()[i];
    if (card.uuid.starts_with(entry)) return gpus_of_card(i);
    for (const std::string& instance : card.instances)
      if (instance.starts_with(entry)) return {instance};
    // Entries that cannot be checked are accepted: all without NVML, and the older form MIG-GPU-…/1/0.
    if (card.uuid.empty() || entry.starts_with("MIG-" + card.uuid + "/")) return {entry};
  }
  return {};
}

}  // namespace

std::vector<std::string> gpu_uuids() {
  std::vector<std::string> uuids;
  for (const GpuCard& card : gpu_cards()) {
    if (card.uuid.empty()) return {};  // A partial list would shift the indexes.
    uuids.push_back(card.uuid);
  }
  return uuids;
}

std::string own_gpu_uuid() {
  std::string entry = environment_value("CUDA_VISIBLE_DEVICES");
  std::vector<std::string> uuids = gpu_uuids();
  for (std::size_t index = 0; index < uuids.size(); ++index) {
    if (entry == uuids[index] || entry == std::to_string(index)) return uuids[index];
  }
  return "";
}

bool has_mig() {
  return std::any_of(gpu_cards().begin(), gpu_cards().end(), [](const GpuCard& card) { return card.is_cut; });
}

std::vector<std::string> visible_gpus(const std::optional<std::vector<std::string>>& listed) {
  std::vector<std::string> all;
  for (std::size_t i = 0; i < (listed ? listed->size() : gpu_cards().size()); ++i) {
    auto more = listed ? gpus_named((*listed)[i]) : gpus_of_card(i);
    bool is_twice = std::find_first_of(all.begin(), all.end(), more.begin(), more.end()) != all.end();
    if (listed && (more.empty() || is_twice)) break;
    all.insert(all.end(), more.begin(), more.end());
  }
  return all;
}

}  // namespace troupe
