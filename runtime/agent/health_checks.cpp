#include "runtime/agent/health_checks.h"

#include <fmt/core.h>
#include <sys/statvfs.h>

#include <algorithm>
#include <array>

#include "core/base/log.h"
#include "core/os/capture.h"
#include "core/os/process.h"
#include "runtime/agent/nvml.h"

namespace troupe {
namespace {

constexpr unsigned long long kXidEventType = 8, kRecoveryActionEventType = 0x8000;

struct NvmlEvent {
  void* device = nullptr;
  unsigned long long type = 0, data = 0;
  unsigned gpu_instance = 0, compute_instance = 0;
};

const char* meaning_of_xid(unsigned long long xid) {
  switch (xid) {
    case 48:
      return " (double-bit ECC error)";
    case 74:
      return " (NVLink error)";
    case 79:
      return " (the GPU has fallen off the bus)";
    case 95:
      return " (uncontained ECC error)";
    default:
      return "";
  }
}

// Returns null for those values of nvmlDeviceGpuRecoveryAction_t that leave the GPU usable.
const char* required_recovery(unsigned long long action) {
  constexpr unsigned long long kReset = 1, kReboot = 2, kDrainAndReset = 4;
  if (action == kReboot) return "the driver requires a reboot of the machine";
  return action == kReset || action == kDrainAndReset ? "the driver requires a reset of the GPU" : nullptr;
}

std::string last_line_of(std::string text) {
  text.erase(text.find_last_not_of(" \r\n") + 1);
  text.erase(0, text.rfind('\n') + 1);
  std::ranges::replace_if(text, [](unsigned char c) { return c < ' '; }, ' ');
  return text;
}

}  // namespace

GpuChecks::~GpuChecks() {
  if (events_ != nullptr) nvml("nvmlEventSetFree", events_);
}

void GpuChecks::watch(Gpu& gpu, void* device) {
  if (!nvml("nvmlDeviceGetDeviceHandleFromMigDeviceHandle", device, &gpu.card)) gpu.card = device;
  int status = events_ != nullptr ? 0 : nvml_status("nvmlEventSetCreate", &events_);
  // Older drivers reject a subscription that includes recovery actions.
  if (status == 0 &&
      !nvml("nvmlDeviceRegisterEvents", gpu.card, kXidEventType | kRecoveryActionEventType, events_))
    status = nvml_status("nvmlDeviceRegisterEvents", gpu.card, kXidEventType, events_);
  if (status == 0) return;
  log(Level::warning,
      fmt::format(
          "Xid errors of GPU {} are not monitored, because subscribing to them failed with NVML error {}",
          &gpu - gpus_.data(), status));
}

void GpuChecks::check_gpu(unsigned slot, std::vector<DetectedFault>& out) {
  constexpr int kUncorrectedErrors = 1, kSinceDriverLoad = 0;
  Gpu& gpu = gpus_[slot];
  void* device = nullptr;
  int found = find_nvml_device(slot, device);
  std::array<unsigned long long, 3> memory{};
  int status = found == 0 ? nvml_status("nvmlDeviceGetMemoryInfo", device, memory.data()) : found;
  if (status == kNvmlGpuIsLost || (found != 0 && gpu.card != nullptr))
    out.push_back({static_cast<int>(slot), "missing_gpu",
                   fmt::format("the driver cannot reach the GPU (NVML error {})", status)});
  if (found != 0) return;
  if (gpu.card == nullptr) watch(gpu, device);
  unsigned long long errors = 0;
  if (!nvml("nvmlDeviceGetTotalEccErrors", gpu.card, kUncorrectedErrors, kSinceDriverLoad, &errors)) return;
  if (errors > gpu.ecc_errors.value_or(errors))
    out.push_back(
        {static_cast<int>(slot), "ecc", fmt::format("uncorrectable ECC errors have risen to {}", errors)});
  gpu.ecc_errors = errors;
}

std::vector<DetectedFault> GpuChecks::take_xid_errors() {
  std::vector<DetectedFault> out;
  constexpr int kMaxEvents = 100;
  NvmlEvent event;
  for (int i = 0; i < kMaxEvents && events_ != nullptr && nvml("nvmlEventSetWait_v2", events_, &event, 0U);
       ++i) {
    DetectedFault fault{.cause = "xid"};
    if (event.type == kXidEventType) {
      fault.reason = fmt::format("Xid {}{}", event.data, meaning_of_xid(event.data));
      fault.is_harmless = std::ranges::count(fault_xids_, event.data) == 0;
    } else if (event.type == kRecoveryActionEventType && required_recovery(event.data) != nullptr) {
      fault.reason = required_recovery(event.data);
    } else {
      continue;
    }
    for (std::size_t slot = 0; slot < gpus_.size(); ++slot) {
      fault.gpu = static_cast<int>(slot);
      if (gpus_[slot].card == event.device) out.push_back(fault);
    }
  }
  return out;
}

std::vector<DetectedFault> GpuChecks::check_devices() {
  std::vector<DetectedFault> faults;
  for (unsigned slot = 0; slot < gpus_.size(); ++slot) check_gpu(slot, faults);
  return faults;
}

std::optional<std::string> find_full_disk(const std::string& directory) {
  constexpr std::uint64_t kMinFreeBytes = std::uint64_t{1} << 20;
  struct statvfs disk{};
  if (::statvfs(directory.c_str(), &disk) != 0 || disk.f_blocks == 0) return std::nullopt;
  if (disk.f_bavail * disk.f_frsize < kMinFreeBytes) return "the disk of " + directory + " is full";
  if (disk.f_files > 0 && disk.f_favail == 0) return "the disk of " + directory + " has no free inodes";
  return std::nullopt;
}

std::optional<std::string> run_health_check(const std::string& command, std::chrono::seconds timeout) {
  auto result = capture_command({"/bin/sh", "-c", command}, {"", overlay_environment({}, {}), timeout});
  if (!result) return "the health check failed: " + result.error().message;
  if (result->wait_status == 0) return std::nullopt;
  std::string line = last_line_of(result->errors);
  if (line.empty()) line = last_line_of(result->output);
  return fmt::format("the health check {}{}{}", describe_exit(result->wait_status), line.empty() ? "" : ": ",
                     line);
}

}  // namespace troupe
