#include "core/os/memory_meter.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <string>
#include <system_error>
#include <thread>

#include "core/os/memory_use.h"

namespace troupe {
namespace {

constexpr int kPausePerMeasurement = 20;
constexpr std::chrono::seconds kRetention(5);  // A group that is not asked for in this time has ended.

// The kernel divides each page among the processes that map it.
std::uint64_t proportional_bytes(pid_t process) {
  std::ifstream in(fmt::format("/proc/{}/smaps_rollup", process));
  for (std::string word; in >> word;) {
    if (std::uint64_t kibibytes = 0; word == "Pss_Anon:" && in >> kibibytes) return kibibytes << 10;
  }
  return anonymous_bytes(process);  // Linux before 5.3 lacks the field, and a setuid program hides the file.
}

std::uint64_t proportional_total(const std::vector<pid_t>& processes) {
  std::uint64_t total = 0;
  for (pid_t process : processes) total += proportional_bytes(process);
  return total;
}

}  // namespace

std::future<MemoryMeter::Measurement> MemoryMeter::start(const std::vector<pid_t>& processes,
                                                         std::uint64_t sum) {
  std::packaged_task<Measurement()> task([processes, sum] {
    auto began = Clock::now();
    // The share of a process that exits during a pass is counted again for the remaining processes.
    std::uint64_t bytes = std::min(proportional_total(processes), proportional_total(processes));
    return Measurement{bytes, sum, Clock::now() - began};
  });
  std::future<Measurement> result = task.get_future();
  try {
    std::thread(std::move(task)).detach();
  } catch (const std::system_error&) {
    return {};  // The process limit was reached, and the next call tries again.
  }
  return result;
}

std::uint64_t MemoryMeter::measure(const std::vector<pid_t>& processes, std::uint64_t limit) {
  std::uint64_t sum = 0;
  std::uint64_t largest = 0;
  for (pid_t process : processes) {
    std::uint64_t bytes = anonymous_bytes(process);
    sum += bytes;
    largest = std::max(largest, bytes);
  }
  if (sum <= limit || sum == largest) return sum;
  auto now = Clock::now();
  std::erase_if(groups_, [now](const auto& entry) { return entry.second.last_use + kRetention < now; });
  Group& group = groups_[processes.front()];
  group.last_use = now;
  if (group.pending.valid() && group.pending.wait_for(Clock::duration::zero()) == std::future_status::ready) {
    group.last = group.pending.get();
    group.next_start = now + group.last.duration * kPausePerMeasurement * std::ssize(groups_);
  } else if (!group.pending.valid() && now >= group.next_start) {
    group.pending = start(processes, sum);
  }
  std::uint64_t freed = group.last.sum - std::min(group.last.sum, sum);
  return std::clamp(group.last.bytes - std::min(group.last.bytes, freed), largest, sum);
}

}  // namespace troupe
