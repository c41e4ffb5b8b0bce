// Writes a rank's part of a checkpoint while training continues.
//
// Owner: the rank. Thread: the rank's. Each checkpoint is written on a background thread, whose errors are
// reported in WrittenPart::problem.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "actors/train/checkpoint/manifest.h"
#include "actors/train/policy/shards.h"
#include "actors/train/rank/state.h"

namespace troupe::train {

struct WrittenChunk {
  std::uint32_t tensor = 0;
  std::int64_t offset = 0;
  std::string blob;
};

struct WrittenPart {
  std::uint64_t checkpoint_id = 0, digest = 0;
  Cursor cursor;
  std::uint32_t parts = 1;            // The number of parts in the checkpoint.
  std::vector<StoredTensor> tensors;  // All tensors, without their chunks.
  std::vector<WrittenChunk> chunks;
  std::string problem;  // Empty on success.
};

// Returns the tensors with the chunks of all parts. Only the sharded format has their offsets.
std::vector<StoredTensor> combine_parts(const std::vector<WrittenPart>& parts, bool is_sharded);

class Saver {
 public:
  explicit Saver(std::string directory) : directory_(std::move(directory)) {}
  ~Saver();
  Saver(const Saver&) = delete;
  Saver& operator=(const Saver&) = delete;

  // begin() waits for the previous write, copies this rank's part, and returns.
  using Read = std::function<void(const Slice& chunk, void* memory)>;
  void begin(WrittenPart part, const std::vector<StateTensor>& tensors, std::vector<Slice> chunks,
             const Read& read);
  void begin(const State& state, std::uint32_t rank, std::uint32_t ranks);
  // Returns each written part once. With `waits`, it waits until the part is written.
  std::optional<WrittenPart> take(bool waits);

 private:
  void write(const std::vector<Slice>& chunks);

  std::string directory_;
  std::vector<std::byte> copy_;  // It is reused, because fresh memory is slower.
  WrittenPart part_;
  std::atomic<bool> is_written_{false};
  std::thread thread_;
};

}  // namespace troupe::train
