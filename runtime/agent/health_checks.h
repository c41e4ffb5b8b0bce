// Detects the faults that take a node or one of its GPUs out of service (docs/operations/health.md).
//
// Owner: HardwareMonitor. Thread: any one that may block.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace troupe {

struct DetectedFault {
  int gpu = -1;  // The slot, or -1 for the whole node.
  std::string cause, reason;
  bool is_over = false;
  bool is_harmless = false;  // It is only reported as an event.
};

class GpuChecks {
 public:
  GpuChecks(unsigned slots, std::vector<unsigned> fault_xids)
      : gpus_(slots), fault_xids_(std::move(fault_xids)) {}
  ~GpuChecks();
  GpuChecks(const GpuChecks&) = delete;
  GpuChecks& operator=(const GpuChecks&) = delete;

  // Returns the new ECC errors and the missing GPUs, and subscribes to the Xid errors of the GPUs that it
  // finds.
  std::vector<DetectedFault> check_devices();
  bool has_events() const { return events_ != nullptr; }
  std::vector<DetectedFault> take_xid_errors();

 private:
  struct Gpu {
    void* card = nullptr;  // MIG instances share it. It is null until NVML has found the GPU.
    std::optional<unsigned long long> ecc_errors;
  };
  void watch(Gpu& gpu, void* device);
  void check_gpu(unsigned slot, std::vector<DetectedFault>& out);

  std::vector<Gpu> gpus_;
  std::vector<unsigned> fault_xids_;
  void* events_ = nullptr;
};

// Returns the reason if the directory's file system has no space for logs.
std::optional<std::string> find_full_disk(const std::string& directory);

// Runs a shell command, and returns the reason if it fails.
std::optional<std::string> run_health_check(const std::string& command, std::chrono::seconds timeout);

}  // namespace troupe
