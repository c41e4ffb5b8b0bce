// What `troupe train` needs from a Trainer beyond its Settings. Plain data, which any thread may use.
#pragma once

#include <cstdint>
#include <functional>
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

using TokenLists = std::vector<std::vector<std::int64_t>>;

// A second base class of a model that generates tokens after the training.
class Sampler {
 public:
  virtual ~Sampler() = default;
  // Runs on all ranks, as Model::evaluate() does. The result of rank 0 counts.
  virtual TokenLists sample() = 0;
};

// Presents the tensors of a safetensors file or directory unchanged.
WeightMap map_safetensors(const std::string& path);

struct Extensions {
  // Receives Settings::initial_weights, and returns the tensors that the model starts from.
  std::function<WeightMap(const std::string& path)> map_weights = map_safetensors;
  std::string mismatch_prefix = "initial_weights()";  // Begins the error if they do not fit the model.
  // If false, checkpoints leave out the frozen parameters, which a resume reads from the initial weights.
  bool saves_frozen_weights = true;
  // Receives the samples of the best checkpoint if one is kept, and otherwise those of the last step.
  std::function<void(const TokenLists&)> on_samples;
};

}  // namespace troupe::train::detail
