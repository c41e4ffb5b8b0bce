// The shipped programs on a node, in the directory `programs` of its blob store:
//
//   programs/files/BUILD            an executable or a library, as a hard link to its blob
//   programs/KEY/bin/NAME, lib/…    the files of one program, as hard links to those
//
// An object holds a lock on the whole cache, so each file is downloaded only once. One thread at a time may
// use it. It blocks on the disk.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "core/base/error.h"
#include "core/blobs/blob_directory.h"
#include "core/os/fd.h"
#include "core/programs/manifest.h"

namespace troupe {

class ProgramCache {
 public:
  // Puts a file into the blob store and returns its hash.
  using Download = std::function<Result<std::string>(const BlobDirectory& to)>;

  // Waits for other users of the cache until `is_canceled` returns true.
  static Result<ProgramCache> open(const std::string& blobs_path, const std::string& key,
                                   const std::function<bool()>& is_canceled);

  // Returns the file's path in a subdirectory of the program's directory.
  Result<std::string> add(const ProgramFile& file, const std::string& subdirectory, const Download& download);
  std::string directory() const { return directory_; }
  // The program's directory is not evicted while this descriptor is open.
  std::shared_ptr<UniqueFd> pin() const { return pin_; }
  // Removes all but the most recently used programs.
  void evict() const;

 private:
  explicit ProgramCache(BlobDirectory blobs) : blobs_(std::move(blobs)) {}

  BlobDirectory blobs_;
  std::string root_;
  std::string directory_;
  UniqueFd lock_;
  std::shared_ptr<UniqueFd> pin_;
};

}  // namespace troupe
