// Describes the initial weights of a training in terms of stored tensors. Plain data, which any thread may
// use.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace troupe::train::detail {

// Consecutive elements of a tensor in a safetensors file or directory, or `values` if there is no `name`.
struct TensorPiece {
  std::string path, name;
  std::int64_t offset = 0, count = 0;
  std::vector<float> values = {};  // They repeat until there are `count`.
};

struct MappedTensor {
  std::vector<std::int64_t> shape;
  std::vector<TensorPiece> pieces;
};

// Presents stored tensors under other names, cut or joined.
using WeightMap = std::map<std::string, MappedTensor>;

// Presents the tensors of a safetensors file or directory unchanged.
WeightMap map_safetensors(const std::string& path);

}  // namespace troupe::train::detail
