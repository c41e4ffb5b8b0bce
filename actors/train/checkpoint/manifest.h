// The manifest of a checkpoint: a text that describes it completely and names all of its chunks.
//
// Pure. docs/design/training.md specifies the formats.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "troupe/detail/train_engine.h"
#include "troupe/errors.h"

namespace troupe::train {

struct OtherVersion : InvalidArgument {
  using InvalidArgument::InvalidArgument;
};

struct StoredTensor {
  std::string name;
  std::vector<std::int64_t> shape;
  std::vector<std::string> chunks;  // The blobs in order; see chunk.h.
  // The remaining fields are stored only in the sharded format.
  std::vector<std::int64_t> offsets = {};  // The first element of each chunk.
  DType dtype = DType::f32;
  detail::TensorRole role = detail::TensorRole::parameter;
  std::vector<std::string> aliases = {};
  std::vector<std::int64_t> column_bounds = {};  // See StateTensor.

  // Returns the first element of a chunk, or the number of elements for the index after the last chunk.
  std::int64_t offset_of(std::size_t chunk) const;
  bool operator==(const StoredTensor&) const = default;
};

using SettingList = std::vector<std::pair<std::string, std::string>>;

struct Manifest {
  std::uint64_t step = 0, position = 0, seed = 0;
  std::uint64_t digest = 0;  // The digest of the parameters.
  std::string parent;        // The blob of the previous manifest, or empty.
  std::vector<StoredTensor> tensors;
  // The loss of the last step, or 0 if it is not recorded.
  double loss = 0;
  std::uint32_t batch = 0;
  bool is_sharded = false;  // The format of the torch engine, as opposed to format 1.
  std::uint64_t skipped_batches = 0;
  SettingList settings = {};
  Metrics evaluation = {};  // Empty unless this step was evaluated.

  std::vector<std::string> blobs() const;  // Returns all chunks.
  std::string to_text() const;
  static Manifest parse(const std::string& text);  // Throws InvalidArgument or OtherVersion.
  bool operator==(const Manifest&) const = default;
};

}  // namespace troupe::train
