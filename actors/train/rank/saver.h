// Writes a rank's part of a checkpoint while training goes on: every so-manieth chunk of all tensors.
//
// Owner: the rank. Thread: the rank's; it has one of its own for each checkpoint. What goes wrong there
// stands in the part.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "actors/train/checkpoint/manifest.h"
#include "actors/train/rank/state.h"

namespace troupe::train {

struct WrittenChunk {
  std::uint32_t tensor = 0, place = 0;
  std::string blob;
};

struct WrittenPart {
  std::uint64_t step = 0, position = 0, digest = 0;
  std::uint32_t parts = 1;            // that there are
  std::vector<StoredTensor> tensors;  // all of them, without chunks
  std::vector<WrittenChunk> chunks;
  std::string problem;  // empty: it is whole
  double loss = 0;
};

class Saver {
 public:
  explicit Saver(std::string folder) : folder_(std::move(folder)) {}
  ~Saver();
  Saver(const Saver&) = delete;
  Saver& operator=(const Saver&) = delete;

  // Copies what this rank writes, and returns. Waits for the one before, if that is not written yet.
  void begin(const State& state, std::uint32_t rank, std::uint32_t ranks);
  // Told once. Waits for it, if asked to.
  std::optional<WrittenPart> take(bool waits);

 private:
  struct Copy {
    WrittenChunk chunk;
    std::size_t begin = 0, count = 0;  // in `numbers_`
  };
  void write(const std::vector<Copy>& copies);

  std::string folder_;
  std::vector<float> numbers_;  // kept: memory that was used before is faster
  WrittenPart part_;
  std::atomic<bool> is_written_{false};
  std::thread thread_;
};

// As manifests have them.
std::vector<std::int64_t> shape_of(const Tensor& tensor);

}  // namespace troupe::train
