// The memory limit of a cgroup. Writing one below the usage would block the writer while it reclaims memory,
// and could start the OOM killer. Such a limit is therefore approached in small steps on another thread,
// which takes away only the page cache and what the processes have freed.
//
// Owner: a std::shared_ptr. The thread ends with this object. Thread-safe; set() waits for at most one step.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "core/base/error.h"

namespace troupe {

class CgroupMemoryLimit : public std::enable_shared_from_this<CgroupMemoryLimit> {
 public:
  CgroupMemoryLimit(std::string directory, bool is_unified)
      : directory_(std::move(directory)), is_unified_(is_unified) {}

  Result<void> set(std::uint64_t bytes);  // 0 removes the limit.

 private:
  enum class Step : std::uint8_t { reached, lowered, stuck };
  Step step();
  std::uint64_t usage() const;
  Result<void> write(std::uint64_t bytes) const;

  const std::string directory_;
  const bool is_unified_;
  std::mutex mutex_;
  std::uint64_t target_ = 0;
  bool has_thread_ = false;
};

}  // namespace troupe
