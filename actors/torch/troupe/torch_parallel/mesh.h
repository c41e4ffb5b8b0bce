// The device mesh of one rank: its groups, and the placement of the model's parameters.
//
// Every rank constructs the whole model and then declares the placements. The trainer afterward gives each
// rank its parts, so in the forward pass a sharded parameter has its local shape, and a parameter of another
// rank is NaN.
//
// Owner: the model. Thread: the rank's. Errors: InvalidArgument. The groups communicate only during
// forward_stage(), evaluate() and sequence_costs(), and throw exceptions that the model must let pass.
#pragma once

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "troupe/parallel.h"
#include "troupe/torch_engine/channel.h"

namespace troupe::train {

// The ranks along one dimension of the mesh. Copies refer to the same group. The default has one rank.
class MeshGroup {
 public:
  MeshGroup() = default;
  // The ranks that have the same color as `rank` form the group.
  MeshGroup(std::vector<std::uint32_t> colors, std::uint32_t rank)
      : rank_(std::count(colors.begin(), colors.begin() + rank, colors[rank])),
        size_(std::ranges::count(colors, colors[rank])) {
    state_->colors = std::move(colors);
    state_->channel = detail::Channel(static_cast<std::uint32_t>(size_));
  }

  std::int64_t rank() const { return rank_; }
  std::int64_t size() const { return size_; }

  // For the trainer and for <troupe/torch_parallel/collectives.h>.
  detail::Channel& channel() const { return state_->channel; }
  const Group& open(const detail::Topology& topology) const {
    const Group& group = topology.subgroup(state_->colors);
    channel().open(group, static_cast<std::uint32_t>(size_));
    return group;
  }

 private:
  struct State {
    std::vector<std::uint32_t> colors;
    detail::Channel channel;
  };

  std::int64_t rank_ = 0, size_ = 1;
  std::shared_ptr<State> state_ = std::make_shared<State>();
};

namespace detail {

struct Placement {
  std::set<std::uint32_t> stages = {};
  std::optional<std::uint32_t> expert_rank = std::nullopt;
  std::int64_t dimension = 0;
  std::vector<std::int64_t> bounds = {};  // Of the parts of the tensor ranks. It is empty without a split.
};

}  // namespace detail

class DeviceMesh {
 public:
  // Without Trainer::parallel(), each rank has a mesh of its own, in which all groups have one rank.
  DeviceMesh() : DeviceMesh({}, 1, 0) {}
  DeviceMesh(const ParallelLayout& layout, std::uint32_t ranks, std::uint32_t rank)
      : layout_(layout), ranks_(ranks), rank_(rank), position_(position_of(layout, ranks, rank)) {
    using At = const MeshPosition&;
    all_ = group_by([](At) { return Key(); });
    tensor_ = group_by([](At at) { return Key{at.pipeline, at.batch}; });
    pipeline_ = group_by([](At at) { return Key{at.batch, at.tensor}; });
    data_ = group_by([](At at) { return Key{at.pipeline, at.context, at.tensor}; });
    expert_ = group_by([](At at) { return Key{at.pipeline, at.batch - at.expert, at.tensor}; });
    std::uint32_t whole = layout.context_size(ranks);
    auto add_context = [&](std::uint32_t size) {
      contexts_[size] = group_by([&](At at) { return Key{at.pipeline, at.batch / size, at.tensor}; });
    };
    for (std::uint32_t size = 1; layout.flexible_context && size < whole; size *= 2) add_context(size);
    add_context(whole);
    select_context(whole);
  }

  const ParallelLayout& layout() const { return layout_; }
  const MeshPosition& position() const { return position_; }
  std::uint32_t rank() const { return rank_; }
  std::uint32_t ranks() const { return ranks_; }
  bool runs_stage(std::uint32_t stage) const { return stage % layout_.pipeline == position_.pipeline; }
  bool is_last_stage(std::uint32_t stage) const { return stage + 1 == layout_.stages(); }

  const MeshGroup& all() const { return all_; }
  const MeshGroup& data() const { return data_; }
  const MeshGroup& tensor() const { return tensor_; }
  const MeshGroup& pipeline() const { return pipeline_; }
  const MeshGroup& expert() const { return expert_; }
  // With a flexible context, this is the group of the current micro-batch.
  MeshGroup context() const { return contexts_.at(context_size_); }

  // Divides dimension 0 of a parameter, or dimension 1 of a matrix, among the tensor ranks as split_evenly()
  // does. `unit` keeps rows together, such as those of an attention head.
  void shard(const at::Tensor& parameter, std::int64_t dimension, std::int64_t unit = 1) {
    if (layout_.tensor == 1) return;
    if (!(dimension == 0 && parameter.dim() >= 1) && !(dimension == 1 && parameter.dim() == 2))
      detail::reject(c10::str("shard() divides dimension 0, or dimension 1 of a matrix, got dimension ",
                              dimension, " of the shape ", parameter.sizes()));
    std::int64_t size = parameter.size(dimension);
    if (unit < 1 || size % unit != 0 || size / unit < layout_.tensor)
      detail::reject(c10::str("shard() requires at least one whole unit for each of the ", layout_.tensor,
                              " tensor ranks, got the size ", size, " and the unit ", unit));
    detail::Placement& placement = entry_of(parameter);
    placement.dimension = dimension;
    placement.bounds = split_evenly(size, layout_.tensor, unit);
  }

  // In a pipeline, every parameter needs a stage. A parameter of several stages, such as a tied embedding,
  // has a copy on each of their ranks, and gets the sum of their gradients.
  void assign_to_stage(const at::Tensor& tensor, std::uint32_t stage) {
    if (stage >= layout_.stages())
      detail::reject(
          c10::str("the stage must be below the number of stages (", layout_.stages(), "), got ", stage));
    entry_of(tensor).stages.insert(stage);
  }
  void assign_to_stage(const torch::nn::Module& module, std::uint32_t stage) {
    for (const at::Tensor& tensor : tensors_of(module)) assign_to_stage(tensor, stage);
  }

  // Places the module with this index among the `experts` of a layer. Each rank gets consecutive experts.
  void assign_expert(const torch::nn::Module& module, std::int64_t index, std::int64_t experts) {
    if (experts % layout_.expert != 0 || index < 0 || index >= experts)
      detail::reject(c10::str("the number of experts must be a multiple of the ", layout_.expert,
                              " expert ranks, and the index must be below it, got expert ", index, " of ",
                              experts));
    if (layout_.expert == 1) return;
    for (const at::Tensor& tensor : tensors_of(module))
      entry_of(tensor).expert_rank = static_cast<std::uint32_t>(index / (experts / layout_.expert));
  }

  // Collective. Returns, for each size of a context group, the milliseconds that an all-to-all takes per byte
  // of one rank's input.
  std::map<std::uint32_t, double> measure_all_to_all(at::Device device) const {
    std::map<std::uint32_t, double> ms_per_byte;
    for (const auto& [size, group] : contexts_) {
      std::int64_t part = (device.is_cpu() ? 2 << 20 : 64 << 20) / group.size();
      at::Tensor input = at::zeros({part * group.size()}, at::TensorOptions(at::kByte).device(device));
      at::Tensor output = at::empty_like(input);
      std::vector<double> times;
      for (int repetition = 0; repetition < 3; ++repetition) {
        auto start = std::chrono::steady_clock::now();
        group.channel().all_to_all(input, output, std::vector(static_cast<std::size_t>(group.size()), part));
        group.channel().confirm();
        times.push_back(
            std::chrono::duration<double, std::milli>(std::chrono::steady_clock::now() - start).count());
      }
      ms_per_byte[size] = std::ranges::min(times) / static_cast<double>(input.numel());
    }
    return ms_per_byte;
  }

  // The remaining members are for the trainer.
  using Key = std::vector<std::uint32_t>;
  // Returns the ranks whose positions have the same key as this rank's.
  template <class KeyOf>
  MeshGroup group_by(KeyOf key_of) const {
    std::map<Key, std::uint32_t> first_ranks;
    std::vector<std::uint32_t> colors;
    for (std::uint32_t other = 0; other < ranks_; ++other)
      colors.push_back(first_ranks.emplace(key_of(position_of(layout_, ranks_, other)), other).first->second);
    return {std::move(colors), rank_};
  }
  // Returns the groups of the model's own operations, with the names of their dimensions.
  std::vector<std::pair<std::string, MeshGroup>> groups() const {
    std::vector<std::pair<std::string, MeshGroup>> named = {
        {"data", all_}, {"data", data_}, {"tensor", tensor_}, {"pipeline", pipeline_}, {"expert", expert_}};
    for (const auto& [size, group] : contexts_) named.emplace_back("context", group);
    return named;
  }
  void select_context(std::uint32_t size) { context_size_ = size; }
  // Merges the placements of tensor objects that are tied.
  detail::Placement placement_of(const detail::TensorList& tied) const {
    detail::Placement merged;
    for (const at::Tensor& tensor : tied) {
      auto found = placements_.find(tensor.unsafeGetTensorImpl());
      if (found == placements_.end()) continue;
      const detail::Placement& placement = found->second.second;
      merged.stages.insert(placement.stages.begin(), placement.stages.end());
      if (placement.expert_rank) merged.expert_rank = placement.expert_rank;
      if (placement.bounds.empty()) continue;
      if (!merged.bounds.empty() &&
          (merged.bounds != placement.bounds || merged.dimension != placement.dimension))
        detail::reject("tied parameters must be sharded in the same way");
      merged.dimension = placement.dimension;
      merged.bounds = placement.bounds;
    }
    return merged;
  }

 private:
  static detail::TensorList tensors_of(const torch::nn::Module& module) {
    detail::TensorList tensors = module.parameters();
    for (const at::Tensor& buffer : module.buffers()) tensors.push_back(buffer);
    std::erase_if(tensors, [](const at::Tensor& tensor) { return !tensor.defined(); });
    return tensors;
  }

  detail::Placement& entry_of(const at::Tensor& tensor) {
    return placements_.try_emplace(tensor.unsafeGetTensorImpl(), tensor, detail::Placement())
        .first->second.second;
  }

  ParallelLayout layout_;
  std::uint32_t ranks_, rank_;
  MeshPosition position_;
  MeshGroup all_, data_, tensor_, pipeline_, expert_;
  std::map<std::uint32_t, MeshGroup> contexts_;  // By size.
  std::uint32_t context_size_ = 1;
  std::map<const c10::TensorImpl*, std::pair<at::Tensor, detail::Placement>> placements_;
};

}  // namespace troupe::train
