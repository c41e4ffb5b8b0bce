// Lists the tensors of a module, with tied tensors merged.
//
// Thread: the rank's. Errors: InvalidArgument for tensors that cannot be trained.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "troupe/torch.h"
#include "troupe/torch_engine/deferred.h"
#include "troupe/torch_engine/versions.h"

namespace troupe::train::detail {

inline DType dtype_for(at::ScalarType type) {
  for (auto [dtype, torch_type] : troupe::detail::kTorchTypes) {
    if (torch_type == type) return dtype;
  }
  reject(
      std::string("a module's tensors must have a floating-point, signed integer, uint8 or bool type, got ") +
      at::toString(type));
}

// Returns the memory of a buffer as real numbers.
inline at::Tensor real_view(const at::Tensor& tensor) {
  return tensor.is_complex() ? at::view_as_real(tensor.detach()) : tensor.detach();
}

inline bool is_running_statistic(const std::string& name) {
  return name.ends_with("running_mean") || name.ends_with("running_var");
}

// A parameter or a buffer. Tied tensors are one entry with several names.
struct NamedTensor {
  std::vector<std::string> names;
  TensorList tensors;                               // The distinct tensor objects over the same memory.
  std::optional<std::size_t> block = std::nullopt;  // The only block that contains it.

  const std::string& name() const { return names.front(); }
  std::vector<std::string> aliases() const { return {names.begin() + 1, names.end()}; }
};

// Tensors over the same elements become one entry. Undefined and sparse tensors are left out.
inline std::vector<NamedTensor> merge_tied(const torch::OrderedDict<std::string, at::Tensor>& tensors) {
  std::vector<NamedTensor> entries;
  std::map<const void*, std::vector<std::size_t>> by_storage;
  for (const auto& item : tensors) {
    const at::Tensor& tensor = item.value();
    if (!tensor.defined() || tensor.layout() != at::kStrided) continue;
    std::vector<std::size_t>& neighbors = by_storage[tensor.storage().unsafeGetStorageImpl()];
    auto tied = std::ranges::find_if(neighbors, [&](std::size_t index) {
      const at::Tensor& other = entries[index].tensors.front();
      return other.storage_offset() == tensor.storage_offset() && other.sizes() == tensor.sizes() &&
             other.strides() == tensor.strides() && other.scalar_type() == tensor.scalar_type();
    });
    if (tied == neighbors.end()) {
      neighbors.push_back(entries.size());
      entries.push_back({{item.key()}, {tensor}});
      continue;
    }
    NamedTensor& entry = entries[*tied];
    entry.names.push_back(item.key());
    if (std::ranges::none_of(entry.tensors, [&](const at::Tensor& known) { return known.is_same(tensor); }))
      entry.tensors.push_back(tensor);
  }
  return entries;
}

// Parameters move into flat buckets, which cannot preserve a tie between different views of the same
// elements.
inline void check_no_partial_ties(const std::vector<NamedTensor>& parameters) {
  std::multimap<const char*, std::pair<const char*, const std::string*>> ranges;
  for (const NamedTensor& entry : parameters) {
    const at::Tensor& tensor = entry.tensors.front();
    if (tensor.numel() == 0 || !tensor.is_non_overlapping_and_dense()) continue;
    const auto* begin = static_cast<const char*>(tensor.data_ptr());
    ranges.emplace(begin, std::pair(begin + tensor.nbytes(), &entry.name()));
  }
  for (auto range = ranges.begin(); range != ranges.end() && std::next(range) != ranges.end(); ++range) {
    if (std::next(range)->first < range->second.first)
      reject("the parameters " + *range->second.second + " and " + *std::next(range)->second.second +
             " are different views of the same memory; register it once, and take the view in forward()");
  }
}

// Remembers which submodules the constructor has put into eval() mode, such as a frozen backbone.
class TrainingModes {
 public:
  explicit TrainingModes(ModulePointer root) : root_(std::move(root)) {
    // A whole module in eval() mode has only been loaded or evaluated.
    if (!root_->is_training()) return;
    for (const ModulePointer& module : root_->modules(false))
      modes_.emplace_back(module, module->is_training());
  }

  void train() const {
    root_->train();
    // Parents come before their children, whose modes train() also sets.
    for (const auto& [module, is_training] : modes_) {
      if (module->is_training() != is_training) module->train(is_training);
    }
  }

 private:
  ModulePointer root_;
  std::vector<std::pair<ModulePointer, bool>> modes_;
};

// Sets `block` for the parameters whose names are all in the same block.
inline void assign_blocks(torch::nn::Module& root, const std::vector<ModulePointer>& blocks,
                          std::vector<NamedTensor>& parameters) {
  std::vector<std::pair<std::string, std::size_t>> prefixes;
  auto modules = root.named_modules("", false);
  for (std::size_t block = 0; block < blocks.size(); ++block) {
    std::size_t known = prefixes.size();
    for (const auto& module : modules) {
      if (module.value() == blocks[block]) prefixes.emplace_back(module.key() + ".", block);
    }
    if (prefixes.size() == known)
      reject("a block must be a registered submodule of the model's module, got an unregistered " +
             blocks[block]->name());
  }
  auto block_of = [&](const std::string& name) {
    std::optional<std::size_t> found;
    for (const auto& [prefix, block] : prefixes) {
      if (!name.starts_with(prefix)) continue;
      if (found) reject("blocks must not be nested, but the parameter " + name + " is in two blocks");
      found = block;
    }
    return found;
  };
  for (NamedTensor& parameter : parameters) {
    auto block = block_of(parameter.name());
    if (std::ranges::all_of(parameter.names,
                            [&](const std::string& name) { return block_of(name) == block; }))
      parameter.block = block;
  }
}

}  // namespace troupe::train::detail
