#include "core/os/cgroup_memory_limit.h"

#include <algorithm>
#include <chrono>
#include <fstream>
#include <thread>

#include "core/os/cgroup_parent.h"
#include "core/os/signals.h"

namespace troupe {

Result<void> CgroupMemoryLimit::set(std::uint64_t bytes) {
  std::lock_guard lock(mutex_);
  target_ = bytes;
  std::uint64_t used = bytes == 0 ? 0 : usage();
  if (used <= bytes) return write(bytes);
  if (std::exchange(has_thread_, true)) return {};
  thread_without_signals([weak = weak_from_this()] {
    for (Step last = Step::lowered; last != Step::reached;) {
      std::this_thread::sleep_for(std::chrono::milliseconds(last == Step::stuck ? 500 : 1));
      std::shared_ptr<CgroupMemoryLimit> self = weak.lock();
      last = self ? self->step() : Step::reached;
    }
  }).detach();
  return {};
}

CgroupMemoryLimit::Step CgroupMemoryLimit::step() {
  constexpr std::uint64_t kMaxStep = 64 << 20;
  std::lock_guard lock(mutex_);
  std::uint64_t used = usage();
  std::uint64_t cached = 0;
  std::ifstream statistics(directory_ + "/memory.stat");
  std::uint64_t bytes = 0;
  for (std::string name; statistics >> name >> bytes;)
    cached += name == "inactive_file" || name == "active_file" ? bytes : 0;
  std::uint64_t next = target_ == 0 ? 0 : std::max(target_, used - std::min({cached, used, kMaxStep}));
  // A limit that equals the memory in use would kill the next process that allocates any.
  if ((next != target_ && cached < 2 * kMaxStep) || !write(next)) return Step::stuck;
  has_thread_ = next != target_;
  return has_thread_ ? Step::lowered : Step::reached;
}

std::uint64_t CgroupMemoryLimit::usage() const {
  std::uint64_t used = 0;
  std::ifstream(directory_ + (is_unified_ ? "/memory.current" : "/memory.usage_in_bytes")) >> used;
  return used;
}

Result<void> CgroupMemoryLimit::write(std::uint64_t bytes) const {
  const char* unlimited = is_unified_ ? "max" : "-1";
  return write_cgroup_file(directory_ + (is_unified_ ? "/memory.max" : "/memory.limit_in_bytes"),
                           bytes == 0 ? unlimited : std::to_string(bytes));
}

}  // namespace troupe
