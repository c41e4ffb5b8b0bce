// Reads the tensors that a WeightMap describes. Threads and errors: see TensorSource.
#pragma once

#include <memory>

#include "actors/train/checkpoint/tensor_source.h"
#include "troupe/detail/weight_map.h"

namespace troupe::train {

class MappedWeights : public TensorSource {
 public:
  // Pieces without a path come from `other`, which must outlive this object.
  explicit MappedWeights(detail::WeightMap map, TensorSource* other = nullptr);

  const Shapes& shapes() const override { return shapes_; }
  // A tensor of several pieces is read as f32.
  Tensor read(const std::string& name, std::int64_t offset, std::int64_t count) override;

 private:
  Tensor read_piece(const detail::TensorPiece& piece, std::int64_t offset, std::int64_t count);

  detail::WeightMap map_;
  TensorSource* other_;
  Shapes shapes_;
  std::map<std::string, std::unique_ptr<TensorSource>> files_;
};

// Returns the map that presents all tensors of a source unchanged, as pieces with this path.
detail::WeightMap map_all(const TensorSource& source, const std::string& path);
// Returns consecutive rows of a tensor.
detail::MappedTensor map_rows(const detail::MappedTensor& tensor, std::int64_t first, std::int64_t count);
// Appends the rows of `more`. An empty `tensor` takes its shape.
void append_rows(detail::MappedTensor& tensor, const detail::MappedTensor& more);

}  // namespace troupe::train
