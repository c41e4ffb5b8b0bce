#include "tools/troupe/cluster/node_gpus.h"

#include <fmt/core.h>
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <future>

#include "core/os/signals.h"
#include "core/text/strings.h"
#include "tools/troupe/cluster/credentials.h"
#include "tools/troupe/command.h"

namespace troupe::tools {

// The thread is abandoned if the driver hangs.
GpuTopology discover_gpus_or_fail(unsigned slots) {
  constexpr std::chrono::minutes kDriverTimeout{2};
  if (slots == 0) return {};
  std::packaged_task<GpuTopology()> discovery([slots] { return discover_gpu_topology(slots); });
  std::future<GpuTopology> topology = discovery.get_future();
  thread_without_signals(std::move(discovery)).detach();
  if (topology.wait_for(kDriverTimeout) != std::future_status::ready)
    throw Failed(Error(ErrorKind::unavailable,
                       "the GPU driver has not responded for 2 minutes; check it with nvidia-smi"));
  return topology.get();
}

std::vector<unsigned> parse_xids(const std::string& list) {
  std::vector<unsigned> xids;
  for (const std::string& entry : text::split(list, ',')) {
    std::string number(text::trim(entry));
    if (!text::is_digits(number) || number.size() > 4)
      throw UsageError(
          fmt::format("--fault-xids: expected numbers separated by commas, such as 48,79, got \"{}\"", list));
    xids.push_back(static_cast<unsigned>(std::stoul(number)));
  }
  return xids;
}

void set_gpu_variables(bool is_temporary_cluster) {
  // Slots are NVML's numbers, and CUDA would put the fastest GPU first.
  ::setenv("CUDA_DEVICE_ORDER", "PCI_BUS_ID", 1);
  // Slurm may confine several nodes of one machine to their own GPUs. NCCL would try to map the memory of the
  // others, unless it takes them for other hosts. A temporary cluster has the same GPUs as its driver.
  const char* job = std::getenv("SLURM_JOB_ID");
  if (job != nullptr && !is_temporary_cluster)
    ::setenv("NCCL_HOSTID", fmt::format("{}-{}-{}", own_host_name(), job, ::getpid()).c_str(), 0);
}

}  // namespace troupe::tools
