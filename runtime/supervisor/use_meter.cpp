#include "runtime/supervisor/use_meter.h"

#include <fmt/core.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>

#include "core/os/cpu_use.h"
#include "core/os/process_tree.h"
#include "runtime/agent/tasks/task_files.h"

namespace troupe::node_tasks {
namespace {

// Both intervals grow with the task's age, up to these. A MemoryMeter must be asked every few seconds.
constexpr std::int64_t kMinUseIntervalMs = 900;
constexpr std::int64_t kMaxMeasureIntervalMs = 2'900;
constexpr std::int64_t kMaxPublishIntervalMs = 9'000;
constexpr std::int64_t kAgePerInterval = 20;

rusage usage_of_reaped() {
  rusage usage{};
  ::getrusage(RUSAGE_CHILDREN, &usage);
  return usage;
}

std::uint64_t mapped_bytes(pid_t process) {
  std::uint64_t size = 0, resident = 0, shared = 0;
  std::ifstream(fmt::format("/proc/{}/statm", process)) >> size >> resident >> shared;
  return shared * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

}  // namespace

std::int64_t reaped_cpu_ms() {
  rusage usage = usage_of_reaped();
  return (usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) * 1000 +
         (usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1000;
}

std::int64_t UseMeter::elapsed_ms() const {
  return std::chrono::ceil<std::chrono::milliseconds>(std::chrono::steady_clock::now() - started_).count();
}

void UseMeter::update(const std::vector<pid_t>& attached, std::int64_t detached_cpu_ms) {
  std::int64_t now = elapsed_ms();
  auto is_due = [now](const TaskUse& last, std::int64_t max_interval) {
    return now - last.elapsed >= std::clamp(now / kAgePerInterval, kMinUseIntervalMs, max_interval);
  };
  if (!is_due(latest_, kMaxMeasureIntervalMs)) return;
  std::vector<pid_t> roots = attached;
  roots.push_back(::getpid());
  std::vector<pid_t> processes = list_descendants(roots);
  double running_seconds = cpu_seconds_of(attached) + cpu_seconds_of(processes);
  latest_.elapsed = now;
  // A process that exits during the pass can be missed.
  latest_.cpu_time = std::max(latest_.cpu_time, reaped_cpu_ms() + detached_cpu_ms +
                                                    static_cast<std::int64_t>(running_seconds * 1000));
  latest_.memory = memory_.measure(processes);
  latest_.peak_memory = std::max(latest_.peak_memory, latest_.memory);
  for (pid_t process : processes) max_mapped_ = std::max(max_mapped_, mapped_bytes(process));
  if (!is_due(published_, kMaxPublishIntervalMs)) return;
  latest_.cpus = static_cast<double>(latest_.cpu_time - published_.cpu_time) /
                 static_cast<double>(now - published_.elapsed);
  published_ = latest_;
  write_use(directory_, published_);
}

// The kernel knows the peak of the largest process, even between two measurements, but it includes mapped
// files.
TaskUse UseMeter::finish(std::int64_t detached_cpu_ms) {
  auto largest = static_cast<std::uint64_t>(usage_of_reaped().ru_maxrss) << 10;
  return {.elapsed = std::max(elapsed_ms(), latest_.elapsed + 1),
          .cpu_time = std::max(latest_.cpu_time, reaped_cpu_ms() + detached_cpu_ms),
          .peak_memory = std::max(latest_.peak_memory, largest - std::min(largest, max_mapped_))};
}

}  // namespace troupe::node_tasks
