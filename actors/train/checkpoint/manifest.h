// What a checkpoint consists of: a text that names its chunks. Whoever has it has all.
//
// Pure. Format 1 is JSON: {"format": "troupe checkpoint 1", "step", "position", "seed", "digest", "parent",
// "loss", "batch", "tensors": [{"name", "shape", "chunks": [blob, …]}, …]}; docs/design/training.md has its
// meaning.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "troupe/errors.h"

namespace troupe::train {

struct OtherVersion : InvalidArgument {
  using InvalidArgument::InvalidArgument;
};

struct StoredTensor {
  std::string name;
  std::vector<std::int64_t> shape;
  std::vector<std::string> chunks;  // blobs, in order; chunk.h
  bool operator==(const StoredTensor&) const = default;
};

struct Manifest {
  std::uint64_t step = 0, position = 0, seed = 0;
  std::uint64_t digest = 0;  // of the parameters
  std::string parent;        // the manifest before it, as a blob; empty: there was none
  std::vector<StoredTensor> tensors;
  // Of the last step; 0: the text does not say.
  double loss = 0;
  std::uint32_t batch = 0;

  std::vector<std::string> blobs() const;  // all chunks
  std::string to_text() const;
  static Manifest parse(const std::string& text);  // InvalidArgument: it is none; OtherVersion
  bool operator==(const Manifest&) const = default;
};

}  // namespace troupe::train
