// The entry points of libnvidia-ml.so.1, after the NVML API Reference. NVML ignores CUDA_VISIBLE_DEVICES, but
// not a device cgroup. A device handle is the address of the card's number.
#include <algorithm>
#include <array>
#include <atomic>
#include <cstdio>
#include <cstring>
#include <map>
#include <thread>

#include "tools/gpu_emulator/machine.h"

using namespace gpu_emulator;

namespace {

enum NvmlReturn : int {
  kSuccess = 0,
  kUninitialized = 1,
  kInvalidArgument = 2,
  kNotSupported = 3,
  kNotFound = 6,
  kInsufficientSize = 7,
  kTimeout = 10,
  kGpuIsLost = 15,
};
constexpr unsigned long long kXidCriticalErrorEvent = 8, kRecoveryActionEvent = 0x8000;
// NVIDIA's "Xid Errors": it announces that the GPU's recovery action has changed.
constexpr unsigned long long kRecoveryActionXid = 154, kResetAction = 1;

struct NvmlEventData {
  const int* device;
  unsigned long long type, data;
  unsigned gpu_instance, compute_instance;
};
using NvmlEventSet =
    std::map<const int*, int>;  // The number of Xid errors that have been reported, by device.

constexpr std::array<int, kMaxGpus> kCards{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14};
std::atomic<int> initializations{0};
std::atomic<bool> reports_recovery_actions{false};

NvmlReturn status_of(const int* card) {
  if (initializations == 0) return kUninitialized;
  return card_state(*card).is_lost != 0 ? kGpuIsLost : kSuccess;
}

}  // namespace

extern "C" {

int nvmlInit_v2() {
  ++initializations;
  return kSuccess;
}

int nvmlShutdown() {
  if (initializations == 0) return kUninitialized;
  --initializations;
  return kSuccess;
}

int nvmlDeviceGetCount_v2(unsigned* count) {
  *count = static_cast<unsigned>(allowed_cards().size());
  return initializations == 0 ? kUninitialized : kSuccess;
}

int nvmlDeviceGetHandleByIndex_v2(unsigned index, const int** device) {
  std::vector<int> cards = allowed_cards();
  if (index >= cards.size()) return kInvalidArgument;
  *device = &kCards.at(static_cast<std::size_t>(cards[index]));
  return status_of(*device);
}

int nvmlDeviceGetHandleByUUID(const char* uuid, const int** device) {
  for (int card : allowed_cards()) {
    if (uuid_text(card) != uuid) continue;
    *device = &kCards.at(static_cast<std::size_t>(card));
    return status_of(*device);
  }
  return kNotFound;
}

int nvmlDeviceGetUUID(const int* device, char* text, unsigned size) {
  if (std::snprintf(text, size, "%s", uuid_text(*device).c_str()) >= static_cast<int>(size))
    return kInsufficientSize;
  return status_of(device);
}

int nvmlDeviceGetMigMode(const int*, unsigned*, unsigned*) { return kNotSupported; }
int nvmlDeviceGetMigDeviceHandleByIndex(const int*, unsigned, const int**) { return kNotSupported; }

int nvmlDeviceGetMaxMigDeviceCount(const int* device, unsigned* count) {
  *count = 0;
  return status_of(device);
}

// A hung kernel keeps a GPU fully utilized.
int nvmlDeviceGetUtilizationRates(const int* device, unsigned* gpu_and_memory) {
  gpu_and_memory[0] = card_state(*device).hangs != 0 ? 100 : 0;
  gpu_and_memory[1] = 0;
  return status_of(device);
}

int nvmlDeviceGetMemoryInfo(const int* device, unsigned long long* total_free_used) {
  total_free_used[0] = memory_per_gpu();
  total_free_used[2] = memory_in_use(*device, true);
  total_free_used[1] = total_free_used[0] - total_free_used[2];
  return status_of(device);
}

int nvmlDeviceGetName(const int* device, char* text, unsigned size) {
  std::snprintf(text, size, "Emulated GPU");
  return status_of(device);
}

// With TROUPE_EMULATOR_NVLINK_STRIDE=N, cards whose numbers differ by a multiple of N are linked.
int nvmlDeviceGetP2PStatus(const int* first, const int* second, int, int* status) {
  constexpr int kLinkNotSupported = 5;
  *status = (*first - *second) % setting("NVLINK_STRIDE", 1) == 0 ? 0 : kLinkNotSupported;
  return status_of(first);
}

int nvmlDeviceGetTopologyCommonAncestor(const int* first, const int*, int* level) {
  constexpr int kSystem = 50;
  *level = kSystem;
  return status_of(first);
}

// With TROUPE_EMULATOR_NUMA_NODES=N, card i is near the CPUs whose numbers equal i modulo N.
int nvmlDeviceGetCpuAffinity(const int* device, unsigned words, unsigned long* mask) {
  std::fill_n(mask, words, 0);
  for (unsigned cpu = 0; cpu < words * 64; ++cpu) {
    if ((static_cast<int>(cpu) - *device) % setting("NUMA_NODES", 1) == 0) mask[cpu / 64] |= 1UL << cpu % 64;
  }
  return status_of(device);
}

int nvmlDeviceGetTotalEccErrors(const int* device, int, int, unsigned long long* count) {
  *count = static_cast<unsigned long long>(card_state(*device).ecc_errors);
  return status_of(device);
}

int nvmlEventSetCreate(NvmlEventSet** set) {
  *set = new NvmlEventSet;
  return kSuccess;
}

int nvmlEventSetFree(NvmlEventSet* set) {
  delete set;
  return kSuccess;
}

int nvmlDeviceRegisterEvents(const int* device, unsigned long long types, NvmlEventSet* set) {
  unsigned long long supported =
      kXidCriticalErrorEvent | (setting("DRIVER", 13000) >= 12080 ? kRecoveryActionEvent : 0);
  if ((types & ~supported) != 0 || setting("XID_EVENTS", 1) == 0) return kNotSupported;
  reports_recovery_actions = (types & kRecoveryActionEvent) != 0;
  std::this_thread::sleep_for(std::chrono::milliseconds(setting("SUBSCRIBE_MS", 0)));
  (*set)[device] = card_state(*device).xid_count;
  return status_of(device);
}

int nvmlEventSetWait_v2(NvmlEventSet* set, NvmlEventData* event, unsigned timeout_ms) {
  for (unsigned waited = 0;; ++waited) {
    for (auto& [device, reported] : *set) {
      if (card_state(*device).xid_count == reported) continue;
      ++reported;
      auto xid = static_cast<unsigned long long>(card_state(*device).last_xid);
      *event = {device, kXidCriticalErrorEvent, xid, ~0U, ~0U};
      if (xid == kRecoveryActionXid && reports_recovery_actions)
        *event = {device, kRecoveryActionEvent, kResetAction, ~0U, ~0U};
      return kSuccess;
    }
    if (waited >= timeout_ms) return kTimeout;
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
}
}
