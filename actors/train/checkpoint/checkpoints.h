// The checkpoints of a training, in a folder that all nodes see. Truth is the newest one that can be read
// whole.
//
//   FOLDER/files/…, format, lock   blobs: chunks and manifests
//   FOLDER/names/steps/000000900   the manifest of that step, and the chunks that it needs
//   FOLDER/names/best/checkpoint   the same for the checkpoint with the best metric
//
// Owner: whoever uses it; several processes may read, one writes. Thread: one at a time. Errors: Failure.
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

// True if the checkpoint may be intact, so that an older one must not replace it: its format is newer, or the
// store is unreachable or rejects the credentials.
bool is_fatal_read_error(const std::exception& error);

class Checkpoints {
 public:
  explicit Checkpoints(const std::string& directory, std::size_t max_kept = 3)
      : directory_(directory), max_kept_(max_kept), blobs_(directory) {}

  // All chunks are there: from now on it is the newest. Only the last `max_kept` remain. NotFound:
  // some of the chunks are not in this folder. AlreadyExists: somebody else has written one since
  // load_newest().
  void commit(Manifest manifest);

  // Tries them from the newest on, until `load` accepts one; what it throws, and what cannot be read, is
  // logged. False: none. OtherVersion; Unavailable: the store does not answer.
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
  std::set<std::string> known_;  // manifests
};

}  // namespace troupe::train
