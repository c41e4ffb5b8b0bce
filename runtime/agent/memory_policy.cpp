#include "runtime/agent/memory_policy.h"

#include <fmt/core.h>

#include <algorithm>
#include <string>

#include "core/text/units.h"

namespace troupe {
namespace {

std::uint64_t excess(const MemoryReading::Worker& worker) {
  std::uint64_t granted = worker.asked + MemoryPolicy::kRuntime;
  return worker.used > granted ? worker.used - granted : 0;
}

Error above_limit(const MemoryReading::Worker& worker) {
  return Error(
      ErrorKind::resource_exhausted,
      fmt::format(
          "worker process {} used {} of memory, but its actors requested {}: request more "
          "with the option `memory` of the actor or function, or the key `memory` of its file, or use less",
          worker.process, text::format_size(worker.used), text::format_size(worker.asked)));
}

Error machine_full(const MemoryReading::Worker& worker, const MemoryReading::Machine& machine) {
  return Error(ErrorKind::resource_exhausted,
               fmt::format("the node is running out of memory ({} available of {}); worker process {}, which "
                           "used {} and requested {}, was killed: request the memory that actors need with "
                           "the option `memory`, or run fewer actors on this node",
                           text::format_size(machine.available), text::format_size(machine.total),
                           worker.process, text::format_size(worker.used), text::format_size(worker.asked)));
}

}  // namespace

std::uint64_t MemoryPolicy::reserve(std::uint64_t total) {
  return std::clamp<std::uint64_t>(total / 50, 64 << 20, 512 << 20);
}

// A program that fills memory faster than this also uses up the reserve between two ordinary readings.
bool MemoryPolicy::may_rest(const MemoryReading& reading) {
  constexpr std::uint64_t kMaxBytesPerSecond = std::uint64_t{8} << 30;
  return reading.machine.available > 2 * reserve(reading.machine.total) + kMaxBytesPerSecond &&
         std::ranges::none_of(reading.workers, &MemoryReading::Worker::limited);
}

std::vector<MemoryPolicy::Verdict> MemoryPolicy::judge(const MemoryReading& reading) {
  std::vector<Verdict> out;
  const MemoryReading::Worker* worst = nullptr;
  for (const auto& worker : reading.workers) {
    if (worker.limited && excess(worker) > 0) out.push_back({worker.process, above_limit(worker)});
    if (excess(worker) > 0 && (worst == nullptr || excess(worker) > excess(*worst))) worst = &worker;
  }
  bool full = reading.machine.total > 0 && reading.machine.available < reserve(reading.machine.total);
  pressed_ = full ? pressed_ + 1 : 0;
  if (settling_ > 0) --settling_;
  if (!out.empty()) {
    settling_ = kSettle;
  } else if (worst != nullptr && pressed_ >= kPressed && settling_ == 0) {
    settling_ = kSettle;
    out.push_back({worst->process, machine_full(*worst, reading.machine)});
  }
  return out;
}

}  // namespace troupe
