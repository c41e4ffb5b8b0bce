// The checkpoints of a training, in a directory that all nodes share. The newest intact one is current.
//
//   DIR/files/…, format, lock   blobs: chunks and manifests
//   DIR/names/steps/000000900   the manifest of that step, and the chunks that it needs
//   DIR/names/best/checkpoint   the same for the checkpoint with the best metric
//
// Owner: the caller. Several processes may read, and one writes. Thread: one at a time. Errors: Failure.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "actors/train/checkpoint/manifest.h"
#include "troupe/blob.h"

namespace troupe::train {

// Returns the directory in which a site of Trainer::local_sgd() publishes its checkpoints.
std::string site_directory(const std::string& exchange_dir, std::uint32_t site);

inline bool is_in_bucket(const std::string& directory) { return directory.find("://") != std::string::npos; }

// True if the checkpoint may be intact, so that an older one must not replace it: its format is newer, or the
// store is unreachable or rejects the credentials.
bool is_fatal_read_error(const std::exception& error);

class Checkpoints {
 public:
  explicit Checkpoints(const std::string& directory, std::size_t max_kept = 3)
      : directory_(directory), max_kept_(max_kept), blobs_(directory) {}

  // Makes this the newest checkpoint, and keeps only the last `max_kept`. Throws NotFound if a chunk is not
  // in this directory, and AlreadyExists if another program has written a checkpoint since load_newest().
  void commit(Manifest manifest);

  // Tries the checkpoints, newest first, until `load` accepts one, and returns false if none is accepted.
  // Errors are logged, except that those for which is_fatal_read_error() is true are thrown.
  bool load_newest(const std::function<void(const Manifest&)>& load);

  struct Entry {
    std::uint64_t step = 0;
    std::string blob;  // The manifest.
  };
  std::vector<Entry> list();  // Oldest first, without the best checkpoint.
  std::optional<Manifest> best();
  // Keeps this committed checkpoint until another one replaces it.
  void set_best(const Manifest& manifest);

  Blobs& blobs() { return blobs_; }

 private:
  void release(const std::string& manifest_blob, std::vector<std::string>& unneeded);

  std::string directory_;
  std::size_t max_kept_;
  Blobs blobs_;
  std::set<std::string> known_;  // The manifests that this object has seen or written.
};

}  // namespace troupe::train
