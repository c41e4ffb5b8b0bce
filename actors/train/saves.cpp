#include "actors/train/saves.h"

#include <fmt/core.h>

#include <cstdio>
#include <utility>

#include "troupe/errors.h"

namespace troupe::train {
namespace {

// Where none can be held, as in a bucket, the second program finds out by the checkpoints of the first.
bool can_be_locked(const std::string& folder) { return folder.find("://") == std::string::npos; }

}  // namespace

Saves::Saves(const Settings& settings)
    : folder_(settings.folder), seed_(settings.seed), batch_(settings.batch) {
  if (folder_.empty()) return;
  checkpoints_.emplace(folder_);
  try {
    if (can_be_locked(folder_))
      lock_.emplace(folder_ + "/driver", "troupe training 1", [](std::string_view) {});
  } catch (const AlreadyExists&) {
    throw_failure(Error(ErrorKind::already_exists, "another program is training in " + folder_));
  }
  std::optional<Manifest> newest;
  checkpoints_->load_newest([&](const Manifest& found) { newest = found; });
  if (newest && newest->seed != seed_)
    throw_failure(
        Error(ErrorKind::invalid_argument, fmt::format("seed() is {}, but the checkpoints in {} use seed {}; "
                                                       "use that seed or a different checkpoint_dir()",
                                                       seed_, folder_, newest->seed)));
  if (newest && settings.epochs > 0 && newest->step > 0 && newest->batch > 0 && newest->batch != batch_)
    throw_failure(Error(ErrorKind::invalid_argument,
                        fmt::format("batch_size() is {}, but the checkpoints in {} count epochs with batch "
                                    "size {}; keep that batch size, or use steps() instead of epochs()",
                                    batch_, folder_, newest->batch)));
}

void Saves::add(WrittenPart part) {
  if (!parts_.empty() && parts_[0].step != part.step) parts_.clear();
  parts_.push_back(std::move(part));
}

// The first one must come to pass: it shows whether the folder can be written.
bool Saves::commit() {
  if (parts_.empty() || parts_.size() < parts_[0].parts) return false;
  try {
    checkpoints_->commit(manifest_of(std::exchange(parts_, {})));
    has_committed_ = true;
  } catch (const AlreadyExists&) {
    throw;
  } catch (const Failure& failure) {
    if (!has_committed_) throw;
    std::fprintf(stderr, "failed to write a checkpoint: %s\n", failure.what());
  }
  return true;
}

Manifest Saves::manifest_of(std::vector<WrittenPart> parts) const {
  Manifest manifest{parts[0].step,    parts[0].position, seed_, parts[0].digest, {},
                    parts[0].tensors, parts[0].loss,     batch_};
  for (WrittenPart& part : parts) {
    if (!part.problem.empty())
      throw_failure(Error(ErrorKind::unavailable, fmt::format("cannot write the checkpoint for step {}: {}",
                                                              part.step, part.problem)));
    for (WrittenChunk& chunk : part.chunks) {
      auto& chunks = manifest.tensors[chunk.tensor].chunks;
      if (chunks.size() <= chunk.place) chunks.resize(chunk.place + 1);
      chunks[chunk.place] = std::move(chunk.blob);
    }
  }
  return manifest;
}

}  // namespace troupe::train
