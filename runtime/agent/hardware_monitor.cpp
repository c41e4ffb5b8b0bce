#include "runtime/agent/hardware_monitor.h"

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <utility>

#include "core/os/signals.h"

namespace troupe {

struct HardwareMonitor::Shared {
  std::mutex mutex;
  std::condition_variable changed;
  std::vector<DetectedFault> faults;
  std::uint64_t rounds = 0;
  bool must_stop = false, has_stopped = false;
};

HardwareMonitor::HardwareMonitor(unsigned gpus, std::vector<unsigned> fault_xids, std::string directory)
    : shared_(std::make_shared<Shared>()),
      thread_(thread_without_signals(
          [shared = shared_, gpus, xids = std::move(fault_xids), directory = std::move(directory)] {
            run(*shared, GpuChecks(gpus, xids), directory);
            std::lock_guard lock(shared->mutex);
            shared->has_stopped = true;
            shared->changed.notify_all();
          })) {
  // Work must not start before the first round, which subscribes to Xid errors and counts the ECC errors so
  // far.
  std::unique_lock lock(shared_->mutex);
  shared_->changed.wait_for(lock, std::chrono::seconds(5), [&] { return gpus == 0 || shared_->rounds > 0; });
}

HardwareMonitor::~HardwareMonitor() {
  std::unique_lock lock(shared_->mutex);
  shared_->must_stop = true;
  shared_->changed.notify_all();
  bool has_stopped =
      shared_->changed.wait_for(lock, std::chrono::seconds(2), [this] { return shared_->has_stopped; });
  lock.unlock();
  has_stopped ? thread_.join() : thread_.detach();
}

std::vector<DetectedFault> HardwareMonitor::take_faults() {
  std::lock_guard lock(shared_->mutex);
  return std::exchange(shared_->faults, {});
}

std::uint64_t HardwareMonitor::completed_rounds() const {
  std::lock_guard lock(shared_->mutex);
  return shared_->rounds;
}

// Xid errors are polled often, so that the fault usually reaches the head before the crashed job exits.
void HardwareMonitor::run(Shared& shared, GpuChecks&& checks, const std::string& directory) {
  constexpr int kFullDiskChecks = 3;
  constexpr std::size_t kMaxUntaken = 10'000;
  constexpr std::chrono::milliseconds kCheckInterval{1000}, kXidInterval{100};
  int full_disk_checks = kFullDiskChecks - 1;  // A node that starts with a full disk takes no work at all.
  for (std::chrono::steady_clock::time_point next_check;;) {
    std::vector<DetectedFault> faults = checks.take_xid_errors();
    if (std::ranges::all_of(faults, &DetectedFault::is_harmless) &&
        std::chrono::steady_clock::now() >= next_check) {
      next_check = std::chrono::steady_clock::now() + kCheckInterval;
      std::ranges::move(checks.check_devices(), std::back_inserter(faults));
      std::optional<std::string> full = find_full_disk(directory);
      full_disk_checks = full ? std::min(full_disk_checks + 1, kFullDiskChecks) : 0;
      if (!full || full_disk_checks == kFullDiskChecks)
        faults.push_back({-1, "disk", full.value_or(""), !full});
    }
    std::unique_lock lock(shared.mutex);
    if (shared.faults.size() < kMaxUntaken)
      shared.faults.insert(shared.faults.end(), faults.begin(), faults.end());
    ++shared.rounds;
    shared.changed.notify_all();
    if (shared.changed.wait_for(lock, checks.has_events() ? kXidInterval : kCheckInterval,
                                [&] { return shared.must_stop; }))
      return;
  }
}

}  // namespace troupe
