// Holds a rank's shards of a module's training state, and presents them as the named tensors of an Engine.
//
// Owner: the engine. Thread: the rank's. Errors: see Engine.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "troupe/torch_engine/buckets.h"
#include "troupe/torch_engine/model_hooks.h"
#include "troupe/torch_engine/module_buffers.h"

namespace troupe::train::detail {

class ModelState {
 public:
  static constexpr double kInitialLossScale = 65536;

  ModelState(const ModelHooks& hooks, std::vector<DeferredBlock> deferred, const Settings& settings,
             Channels& channels)
      : weights(list_weights(*hooks.module, hooks.blocks, *hooks.mesh)),
        buckets(plan_buckets(weights, settings, channels)),
        device(main_device(weights)),
        buffers(merge_tied(hooks.module->named_buffers()), device, *hooks.mesh),
        settings_(settings),
        deferred_(std::move(deferred)) {
    trainable_count = static_cast<std::size_t>(std::ranges::count_if(weights, &Weight::is_trainable));
    step_counts = at::zeros({static_cast<std::int64_t>(trainable_count)}, at::kLong);
    loss_scale = at::tensor({kInitialLossScale, 0.0}, at::kDouble);
    check_deferred_weights();
    describe();
    for (const Weight& weight : weights) {
      const at::Tensor& tensor = weight.tensors.front();
      if (!weight.is_local && tensor.is_floating_point())
        weight.point_to(make_placeholder(weight.shape, tensor.options()));
    }
  }

  const std::vector<StateTensor>& tensors() const { return tensors_; }

  void allocate(const Topology& topology) {
    if (layout_ == std::pair(topology.shard, topology.shards)) return;
    for (Bucket& bucket : buckets) allocate_bucket(bucket, weights, settings_);
    finish_layout(topology);
  }

  // One bucket at a time is whole.
  void initialize(const Topology& topology, Channel& all) {
    layout_.reset();
    for (Bucket& bucket : buckets) {
      release_freed_memory();
      Sharing& sharing = *bucket.sharing;
      std::int64_t size = round_up(bucket.used, sharing.shards * kElementAlignment);
      at::Tensor values = at::zeros({size}, bucket.options.dtype(bucket.master_type));
      for (std::size_t index : bucket.weights) {
        const Weight& weight = weights[index];
        if (sharing.shard == 0 && sharing.replica == 0)
          values.narrow(0, weight.offset, weight.count)
              .view(weight.shape)
              .copy_(weight.local_part(constructed_value(weight)));
      }
      if (sharing.replica == 0) sharing.shard_channel.broadcast(values);
      sharing.shard_channel.confirm();
      sharing.replica_channel.broadcast(values);
      sharing.replica_channel.confirm();
      allocate_bucket(bucket, weights, settings_);
      bucket.master.copy_(values.narrow(0, bucket.shard_begin, bucket.shard_size));
    }
    reconstructed_ = {};
    buffers.stage(all, topology.rank);
    all.confirm();
    buffers.commit();
    step_counts.zero_();
    loss_scale = at::tensor({kInitialLossScale, 0.0}, at::kDouble);
    finish_layout(topology);
  }

  std::vector<Slice> slices() const {
    std::vector<Slice> slices;
    for (std::uint32_t i = 0; i < locations_.size(); ++i) {
      const Location& location = locations_[i];
      Slice slice{i, 0, element_count(tensors_[i].shape)};
      if (location.in_bucket != nullptr) {
        const Weight& weight = weights[location.index];
        Overlap overlap = weight.is_local ? buckets[weight.bucket].overlap(weight) : Overlap();
        slice = {i, weight.first_element + overlap.in_weight, overlap.count};
      }
      if (slice.count > 0) slices.push_back(slice);
    }
    return slices;
  }

  std::vector<Copy> copies(const Topology& topology) const {
    std::vector<Copy> copies(locations_.size(), {topology.rank, topology.ranks});
    for (std::size_t i = 0; i < locations_.size(); ++i) {
      if (locations_[i].in_bucket == nullptr || !weights[locations_[i].index].is_local) continue;
      const Bucket& bucket = buckets[weights[locations_[i].index].bucket];
      const Sharing& sharing = *bucket.sharing;
      copies[i] = bucket.is_sharded ? Copy{sharing.replica, sharing.replicas}
                                    : Copy{sharing.replica * sharing.shards + sharing.shard,
                                           sharing.replicas * sharing.shards};
    }
    return copies;
  }

  // Returns the memory of a slice as bytes.
  at::Tensor bytes_of(const Slice& slice) const {
    const Location& location = locations_.at(slice.tensor);
    if (location.in_bucket == nullptr) {
      at::Tensor whole =
          location.on_host != nullptr ? this->*location.on_host : buffers.committed(location.index);
      return whole.narrow(0, slice.offset, slice.count).view(at::kByte);
    }
    const Weight& weight = weights[location.index];
    const Bucket& bucket = buckets[weight.bucket];
    return (bucket.*location.in_bucket)
        .narrow(0, weight.offset + slice.offset - weight.first_element - bucket.shard_begin, slice.count)
        .view(at::kByte);
  }

  // The sums of the bits are computed on the device, and only two numbers are copied.
  Checksums checksums() const {
    at::Tensor sums = at::zeros({2}, at::TensorOptions(at::kLong).device(device));
    auto add = [&](const at::Tensor& tensor, bool is_sharded) {
      if (tensor.defined() && tensor.numel() > 0)
        sums[is_sharded ? 1 : 0].mul_(31).add_(tensor.view(at::kLong).sum().to(device));
    };
    for (const Bucket& bucket : buckets) {
      for (const at::Tensor& tensor : {bucket.master, bucket.first_moment, bucket.second_moment})
        add(tensor, bucket.is_sharded || !bucket.sharing->is_on_all_ranks);
    }
    add(buffers.committed_bytes(), false);
    sums = sums.cpu();
    return {static_cast<std::uint64_t>(sums[0].item<std::int64_t>()),
            static_cast<std::uint64_t>(sums[1].item<std::int64_t>())};
  }

  std::vector<Weight> weights;  // The trainable weights come first.
  std::size_t trainable_count = 0;
  std::vector<Bucket> buckets;
  at::Device device;
  ModuleBuffers buffers;
  // On the CPU: the number of updates of each trainable weight, and the loss scale with the steps since it
  // changed.
  at::Tensor step_counts, loss_scale;

 private:
  struct Location {
    std::size_t index = 0;  // Of a weight or of a buffer.
    at::Tensor Bucket::* in_bucket = nullptr;
    at::Tensor ModelState::* on_host = nullptr;
  };

  static std::vector<Weight> list_weights(torch::nn::Module& module, const std::vector<ModulePointer>& blocks,
                                          const DeviceMesh& mesh) {
    auto parameters = module.named_parameters();
    for (const auto& parameter : parameters) {
      if (parameter.value().defined() && (parameter.value().layout() != at::kStrided ||
                                          parameter.value().is_complex() || parameter.value().is_meta()))
        reject("the parameter " + parameter.key() + " must be a dense tensor of real numbers with memory");
    }
    std::vector<NamedTensor> entries = merge_tied(parameters);
    check_no_partial_ties(entries);
    assign_blocks(module, blocks, entries);
    std::vector<Weight> weights;
    weights.reserve(entries.size());
    for (NamedTensor& entry : entries) weights.emplace_back(std::move(entry), mesh);
    std::ranges::stable_partition(weights, &Weight::is_trainable);
    if (weights.empty() || !weights.front().is_trainable)
      reject("the model has no parameters that require a gradient");
    return weights;
  }

  static at::Device main_device(const std::vector<Weight>& weights) {
    auto on_gpu =
        std::ranges::find_if(weights, [](const Weight& weight) { return !weight.tensors.front().is_cpu(); });
    return on_gpu == weights.end() ? at::Device(at::kCPU) : on_gpu->tensors.front().device();
  }

  void describe() {
    auto add_weights = [&](std::size_t begin, std::size_t end, TensorRole role, const std::string& prefix,
                           at::Tensor Bucket::* member) {
      for (std::size_t i = begin; i < end; ++i) {
        const Weight& weight = weights[i];
        tensors_.push_back({prefix + weight.name(), weight.full_shape, dtype_for(weight.master_type), role,
                            prefix.empty() ? weight.aliases() : std::vector<std::string>()});
        if (weight.placement.dimension == 1) tensors_.back().column_bounds = weight.placement.bounds;
        locations_.push_back({i, member});
      }
    };
    add_weights(0, trainable_count, TensorRole::parameter, "", &Bucket::master);
    for (std::size_t i = 0; i < buffers.entries().size(); ++i) {
      const NamedTensor& entry = buffers.entries()[i];
      at::Tensor buffer = real_view(entry.tensors.front());
      tensors_.push_back({entry.name(), buffer.sizes().vec(), dtype_for(buffer.scalar_type()),
                          TensorRole::buffer, entry.aliases()});
      locations_.push_back({i});
    }
    add_weights(trainable_count, weights.size(), TensorRole::frozen, "", &Bucket::master);
    if (settings_.has_second || settings_.momentum > 0)
      add_weights(0, trainable_count, TensorRole::optimizer, std::string(kFirstMoment) + "/",
                  &Bucket::first_moment);
    if (settings_.has_second)
      add_weights(0, trainable_count, TensorRole::optimizer, std::string(kSecondMoment) + "/",
                  &Bucket::second_moment);
    tensors_.push_back({kStepCounts, {step_counts.numel()}, DType::i64, TensorRole::optimizer});
    locations_.push_back({0, nullptr, &ModelState::step_counts});
    tensors_.push_back({"optimizer/loss_scale", {2}, DType::f64, TensorRole::optimizer});
    locations_.push_back({0, nullptr, &ModelState::loss_scale});
  }

  void check_deferred_weights() const {
    for (const Weight& weight : weights) {
      const at::Tensor& tensor = weight.tensors.front();
      for (const DeferredBlock& block : deferred_) {
        auto dropped = block.dropped.find(tensor.unsafeGetTensorImpl());
        if (dropped == block.dropped.end()) continue;
        if (!tensor.is_alias_of(dropped->second.placeholder) || tensor._version() != dropped->second.version)
          reject("the parameter " + weight.name() +
                 " was changed after deferred_block() returned; initialize, convert and move it inside the "
                 "factory");
      }
    }
  }

  at::Tensor constructed_value(const Weight& weight) {
    for (const DeferredBlock& block : deferred_) {
      for (const at::Tensor& tensor : weight.tensors) {
        auto dropped = block.dropped.find(tensor.unsafeGetTensorImpl());
        if (dropped == block.dropped.end()) continue;
        if (reconstructed_.first != &block) {
          reconstructed_ = {};
          reconstructed_ = {&block, block.random_state.replay(block.factory)};
        }
        return reconstructed_.second->named_parameters()[dropped->second.name].detach();
      }
    }
    return weight.tensors.front().detach();
  }

  void finish_layout(const Topology& topology) {
    layout_ = {topology.shard, topology.shards};
    release_freed_memory();
  }

  Settings settings_;
  std::vector<DeferredBlock> deferred_;
  std::pair<const DeferredBlock*, ModulePointer> reconstructed_;
  std::vector<StateTensor> tensors_;
  std::vector<Location> locations_;
  std::optional<std::pair<std::uint32_t, std::uint32_t>> layout_;  // The shard and the number of shards.
};

}  // namespace troupe::train::detail
