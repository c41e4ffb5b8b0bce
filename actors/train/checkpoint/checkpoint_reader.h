// Reads the tensors of a checkpoint in either format, and checks that they fit a model.
//
// Threads and errors: see TensorSource.
#pragma once

#include <deque>
#include <map>
#include <string>
#include <vector>

#include "actors/train/checkpoint/manifest.h"
#include "actors/train/checkpoint/tensor_source.h"
#include "troupe/blob.h"

namespace troupe::train {

class CheckpointReader : public TensorSource {
 public:
  // Format 1 has one flat tensor for each moment of the optimizer. With `splits_moments`, it appears with the
  // optimizer tensors of the torch engine instead. `blobs` must outlive the reader.
  CheckpointReader(Manifest manifest, Blobs& blobs, bool splits_moments);

  const Shapes& shapes() const override { return shapes_; }
  Tensor read(const std::string& name, std::int64_t offset, std::int64_t count) override;
  Tensor read_in_blocks(const std::string& name, const std::vector<std::int64_t>& column_bounds,
                        std::int64_t offset, std::int64_t count) override;

  // Returns the reason why training cannot resume with these tensors, or an empty string. Buffers and frozen
  // parameters may be missing from the checkpoint.
  std::string find_mismatch(const std::vector<detail::StateTensor>& tensors) const;

 private:
  struct Location {
    std::size_t tensor = 0;
    std::int64_t offset = 0;
  };
  Tensor read_as_stored(const std::string& name, std::int64_t offset, std::int64_t count);
  void split_moment(std::size_t moment);
  void read_chunk(const StoredTensor& tensor, std::size_t index, const Tensor& elements);
  const Tensor& chunk(const StoredTensor& tensor, std::size_t index);

  Manifest manifest_;
  Blobs& blobs_;
  bool splits_moments_;
  Shapes shapes_;
  std::map<std::string, Location> locations_;
  struct CachedChunk {
    const StoredTensor* tensor = nullptr;
    std::size_t index = 0;
    Tensor elements;
  };
  // The most recent chunks, because consecutive reads often share one in each column block.
  std::deque<CachedChunk> cache_;
};

}  // namespace troupe::train
