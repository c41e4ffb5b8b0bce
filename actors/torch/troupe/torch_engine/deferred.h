// Blocks whose weights were dropped during construction, and are constructed again when they are sharded.
// Thread: the one that constructs the model.
#pragma once

#include <ATen/Functions.h>
#include <malloc.h>
#include <torch/nn/module.h>

#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "troupe/torch_engine/random_state.h"

namespace troupe::train::detail {

using ModulePointer = std::shared_ptr<torch::nn::Module>;

// Returns a tensor that has a shape, but no memory. Computing with it gives NaN, never a plausible value.
inline at::Tensor make_placeholder(at::IntArrayRef shape, const at::TensorOptions& options) {
  return at::full({}, std::numeric_limits<double>::quiet_NaN(), options.requires_grad(false)).expand(shape);
}

// Returns the pages of freed tensors to the system. Otherwise, they stay resident and raise the peak memory.
inline void release_freed_memory() { ::malloc_trim(0); }

struct DeferredBlock {
  struct Dropped {
    std::string name;  // Within the block.
    at::Tensor placeholder;
    std::int64_t version = 0;
  };

  ModulePointer module;
  std::function<ModulePointer()> factory;
  RandomState random_state;
  std::map<const c10::TensorImpl*, Dropped> dropped = {};

  void drop_weights() {
    std::map<const void*, at::Tensor> by_memory;  // Tied weights share a placeholder.
    for (const auto& entry : module->named_parameters()) {
      const at::Tensor& parameter = entry.value();
      bool has_values = parameter.defined() && parameter.is_floating_point() && parameter.numel() > 0;
      if (!has_values || dropped.contains(parameter.unsafeGetTensorImpl())) continue;
      at::Tensor& placeholder = by_memory[parameter.data_ptr()];
      if (!placeholder.defined()) placeholder = make_placeholder({}, parameter.options());
      parameter.set_data(placeholder.expand(parameter.sizes()));
      dropped[parameter.unsafeGetTensorImpl()] = {entry.key(), placeholder, parameter._version()};
    }
    release_freed_memory();
  }
};

// The blocks of the model that this thread is constructing.
inline std::vector<DeferredBlock>& deferred_blocks() {
  thread_local std::vector<DeferredBlock> blocks;
  return blocks;
}

}  // namespace troupe::train::detail
