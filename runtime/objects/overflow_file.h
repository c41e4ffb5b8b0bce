// The continuation of a node's arena on disk. It holds objects for which the arena has no space because its
// contents are pinned or fragmented. The file has no name, so it disappears with its last user.
//
// Owner: ObjectTable. Thread-safe. A process could truncate the file, so the agent passes its mapping only to
// system calls, which then fail instead of raising SIGBUS.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <string>

#include "core/base/error.h"
#include "core/os/fd.h"
#include "core/os/mapping.h"

namespace troupe {

class OverflowFile {
 public:
  static Result<std::unique_ptr<OverflowFile>> create(const std::string& directory, std::uint64_t size);
  OverflowFile(UniqueFd file, std::uint64_t size) : file_(std::move(file)), size_(size) {}

  int descriptor() const { return file_.get(); }
  std::uint64_t size() const { return size_; }
  // Maps the file on the first use. Only allocated ranges may be accessed.
  Result<std::byte*> map(bool is_writable);
  // Reserves the disk space, so that writing to the range cannot fail.
  Result<void> allocate(std::uint64_t offset, std::uint64_t size);
  void free(std::uint64_t offset, std::uint64_t size) const;

 private:
  const UniqueFd file_;
  const std::uint64_t size_;
  std::mutex mutex_;  // Guards the mappings.
  Mapping readable_, writable_;
};

}  // namespace troupe
