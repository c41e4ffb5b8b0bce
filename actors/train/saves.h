// What a run keeps in its folder: checkpoints, which one program at a time writes. Without a folder, nothing.
//
// Owner: the run. Thread: its own.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "actors/train/checkpoint/checkpoints.h"
#include "actors/train/rank/saver.h"
#include "troupe/record_file.h"
#include "troupe/train.h"

namespace troupe::train {

class Saves {
 public:
  // AlreadyExists: another program is training there. InvalidArgument: what is there was begun with another
  // seed, or counts its epochs in other batches.
  explicit Saves(const Settings& settings);

  bool has_folder() const { return checkpoints_.has_value(); }
  // Of the checkpoint that is being written; nobody waits for the parts of an older one.
  void add(WrittenPart part);
  void forget_parts() { parts_.clear(); }
  // True: all parts had come. Failure: the first one cannot be written; later ones are tried again.
  bool commit();

 private:
  Manifest manifest_of(std::vector<WrittenPart> parts) const;

  std::string folder_;
  std::uint64_t seed_;
  std::uint32_t batch_;
  std::optional<RecordFile> lock_;
  std::optional<Checkpoints> checkpoints_;
  std::vector<WrittenPart> parts_;
  bool has_committed_ = false;
};

}  // namespace troupe::train
