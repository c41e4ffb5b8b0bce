// Runs the checks of a node's GPUs and disk on a thread of its own, because a driver or a file system can
// hang.
//
// Owner: NodeHealth. The constructor waits for the first checks of the GPUs, for at most 5 s. The methods
// never block for long. A thread that hangs is abandoned.
#pragma once

#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "runtime/agent/health_checks.h"

namespace troupe {

class HardwareMonitor {
 public:
  HardwareMonitor(unsigned gpus, std::vector<unsigned> fault_xids, std::string directory);
  ~HardwareMonitor();
  HardwareMonitor(const HardwareMonitor&) = delete;
  HardwareMonitor& operator=(const HardwareMonitor&) = delete;

  std::vector<DetectedFault> take_faults();  // Returns the findings since the last call.
  std::uint64_t completed_rounds() const;

 private:
  struct Shared;
  static void run(Shared& shared, GpuChecks&& checks, const std::string& directory);

  std::shared_ptr<Shared> shared_;
  std::thread thread_;
};

}  // namespace troupe
