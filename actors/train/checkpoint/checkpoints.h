// The checkpoints of a training, in a folder that all nodes see. Truth is the newest one that can be read
// whole.
//
//   FOLDER/files/…, format, lock   blobs: chunks and manifests
//   FOLDER/names/steps/000000900   the manifest of that step, and the chunks that it needs
//
// Owner: whoever uses it; several processes may read, one writes. Thread: one at a time. Errors: Failure.
#pragma once

#include <functional>
#include <set>
#include <string>

#include "actors/train/checkpoint/manifest.h"
#include "troupe/blob.h"

namespace troupe::train {

class Checkpoints {
 public:
  explicit Checkpoints(const std::string& folder) : folder_(folder), blobs_(folder) {}

  // All chunks are there: from now on it is the newest. Older ones than the last three are removed. NotFound:
  // some of the chunks are not in this folder. AlreadyExists: somebody else has written one since
  // load_newest().
  void commit(Manifest manifest);

  // Tries them from the newest on, until `load` accepts one; what it throws, and what cannot be read, is
  // logged. False: none. OtherVersion; Unavailable: the store does not answer.
  bool load_newest(const std::function<void(const Manifest&)>& load);
  bool has_seen_any() const { return !known_.empty(); }

  Blobs& blobs() { return blobs_; }

 private:
  std::string folder_;
  Blobs blobs_;
  std::set<std::string> known_;  // manifests
};

}  // namespace troupe::train
