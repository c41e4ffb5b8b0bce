// Checks a rule of NCCL's user guide, "Using multiple NCCL communicators concurrently": all ranks must launch
// the collectives of different communicators in the same order.
//
// With each collective, a rank tells its peers how many collectives it had launched on each of its GPU's
// other communicators. Ranks that share two communicators must report the same numbers. The GPU must keep
// that order too, through one stream or through NCCL_LAUNCH_ORDER_IMPLICIT. Thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "tools/gpu_emulator/nccl_proxy.h"
#include "tools/gpu_emulator/streams.h"

namespace gpu_emulator {

class LaunchOrder {
 public:
  LaunchOrder(std::uint64_t communicator, int device);
  LaunchOrder(const LaunchOrder&) = delete;
  ~LaunchOrder();

  // Counts a collective, and returns the notice for the peers. It has no payload if there is nothing to
  // compare.
  Packet record_launch();
  void compare(const Packet& notice);
  // Queues a kernel, which starts after the kernels that were launched earlier on this GPU have started.
  StreamPoint enqueue(Stream& stream, std::function<void()> kernel);
  // An aborted communicator is no longer compared, because its ranks stop at different points.
  void withdraw();

 private:
  using Counts = std::map<std::uint64_t, std::uint64_t>;  // by communicator
  void compare_counts(std::uint64_t launch, const Counts& counts);

  const std::uint64_t communicator_;
  const int device_;
  std::uint64_t launches_ = 0;
  StreamPoint last_start_, last_end_;
  std::map<std::uint64_t, Counts> own_;         // of the recent launches
  std::multimap<std::uint64_t, Counts> early_;  // of peers that are ahead of this rank
};

}  // namespace gpu_emulator
