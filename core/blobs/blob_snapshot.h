// The names and blobs that a blob directory and those of its users have at one moment.
//
// Thread: one at a time, which may block. Only one snapshot of a directory may exist at a time. Lifetime:
// while the snapshot exists, garbage collection keeps its blobs, unless the disk is too full to record that.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "core/base/error.h"
#include "core/os/fd.h"

namespace troupe {

// Waits for the lock under which the names of a directory change and its garbage is collected.
UniqueFd lock_blob_directory(const std::string& directory);

class BlobSnapshot {
 public:
  BlobSnapshot() = default;
  ~BlobSnapshot();
  BlobSnapshot(const BlobSnapshot&) = delete;
  BlobSnapshot& operator=(const BlobSnapshot&) = delete;

  // `meanwhile` runs while no name can change, so what it reads is consistent with the snapshot. A missing
  // directory counts as empty. Call it once.
  Result<void> take(const std::string& root, const std::function<Result<void>()>& meanwhile);

  // The paths are relative to the root.
  const std::vector<std::string>& blobs() const { return blobs_; }
  const std::map<std::string, std::string>& other_files() const { return other_files_; }  // With content.

 private:
  Result<void> add_directory(const std::string& root, const std::string& directory);

  std::vector<std::string> blobs_;
  std::map<std::string, std::string> other_files_;
  std::vector<std::string> pins_;
};

}  // namespace troupe
