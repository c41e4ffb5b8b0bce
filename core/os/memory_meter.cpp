#include "core/os/memory_meter.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <string>

namespace troupe {
namespace {

constexpr int kPausePerMeasurement = 20;

std::uint64_t anonymous_bytes(pid_t process) {
  std::uint64_t size = 0;
  std::uint64_t resident = 0;
  std::uint64_t shared = 0;
  std::ifstream in(fmt::format("/proc/{}/statm", process));
  if (!(in >> size >> resident >> shared) || resident < shared) return 0;
  return (resident - shared) * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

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

std::uint64_t MemoryMeter::measure(const std::vector<pid_t>& processes, std::uint64_t limit) {
  std::uint64_t sum = 0;
  std::uint64_t largest = 0;
  for (pid_t process : processes) {
    std::uint64_t bytes = anonymous_bytes(process);
    sum += bytes;
    largest = std::max(largest, bytes);
  }
  if (sum <= limit || sum == largest) return sum;
  auto began = std::chrono::steady_clock::now();
  std::erase_if(measurements_, [began](const auto& entry) { return entry.second.expires <= began; });
  auto [entry, is_new] = measurements_.try_emplace(processes.front());
  Measurement& measurement = entry->second;
  if (is_new) {
    // The share of a process that exits during a pass is counted again for the remaining processes.
    measurement.bytes = std::min(proportional_total(processes), proportional_total(processes));
    auto now = std::chrono::steady_clock::now();
    measurement.expires = now + (now - began) * kPausePerMeasurement * std::ssize(measurements_);
  }
  return std::clamp(measurement.bytes, largest, sum);
}

}  // namespace troupe
