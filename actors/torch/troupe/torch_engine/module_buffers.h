// Keeps the buffers of a module, such as BatchNorm's running statistics, equal on all ranks. As in DDP, those
// of rank 0 count, or those of the first rank of their stage or expert. A step that is skipped or interrupted
// leaves no trace in them.
//
// Thread: the rank's.
#pragma once

#include <ATen/MemoryOverlap.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "troupe/torch_engine/buckets.h"
#include "troupe/torch_engine/channel.h"

namespace troupe::train::detail {

class ModuleBuffers {
 public:
  ModuleBuffers(std::vector<NamedTensor> buffers, at::Device device, const DeviceMesh& mesh)
      : buffers_(std::move(buffers)) {
    std::ranges::stable_partition(
        buffers_, [](const NamedTensor& buffer) { return is_running_statistic(buffer.name()); });
    std::int64_t bytes = 0;
    for (const NamedTensor& buffer : buffers_) {
      Placement placement = mesh.placement_of(buffer.tensors);
      std::uint32_t pipeline_rank =
          placement.stages.empty() ? 0 : *placement.stages.begin() % mesh.layout().pipeline;
      sources_.push_back(pipeline_rank * (mesh.ranks() / mesh.layout().pipeline) +
                         placement.expert_rank.value_or(0) * mesh.layout().tensor);
      offsets_.push_back(bytes);
      bytes += round_up(static_cast<std::int64_t>(buffer.tensors.front().nbytes()), kElementAlignment);
    }
    committed_ = make_copy(bytes, device);
    staged_ = make_copy(bytes, device);
  }

  const std::vector<NamedTensor>& entries() const { return buffers_; }
  // The values after the last completed step: all bytes, and the elements of one buffer.
  const at::Tensor& committed_bytes() const { return committed_.bytes; }
  at::Tensor committed(std::size_t index) const { return committed_.views[index].view({-1}); }

  // Starts to copy the current values of each buffer's source to all ranks.
  void stage(Channel& all, std::uint32_t rank) {
    if (buffers_.empty() || staged_.bytes.numel() == 0) return;
    bool has_several_sources = std::ranges::max(sources_) > 0;
    if (has_several_sources) staged_.bytes.zero_();
    for (std::size_t i = 0; i < buffers_.size(); ++i) {
      if (sources_[i] != rank) continue;
      at::Tensor current = real_view(buffers_[i].tensors.front());
      if (current.sizes() != staged_.views[i].sizes())
        reject("the buffer " + buffers_[i].name() + " must keep its shape during training");
      staged_.views[i].copy_(current);
    }
    if (has_several_sources)
      all.all_reduce(staged_.bytes);
    else
      all.broadcast(staged_.bytes);
  }
  void commit() { std::swap(committed_, staged_); }

  // Gives the module the committed values.
  void restore() const {
    for (std::size_t i = 0; i < buffers_.size(); ++i) {
      at::Tensor current = real_view(buffers_[i].tensors.front());
      // An expanded tensor cannot be written to, so it still has its values.
      if (at::has_internal_overlap(current) != at::MemOverlap::Yes) current.copy_(committed_.views[i]);
    }
  }

 private:
  struct Snapshot {
    at::Tensor bytes;
    TensorList views;
  };

  Snapshot make_copy(std::int64_t bytes, at::Device device) const {
    Snapshot copy{at::zeros({bytes}, at::TensorOptions(at::kByte).device(device)), {}};
    for (std::size_t i = 0; i < buffers_.size(); ++i) {
      at::Tensor buffer = real_view(buffers_[i].tensors.front());
      copy.views.push_back(buffer.numel() == 0
                               ? at::empty_like(buffer)
                               : copy.bytes.narrow(0, offsets_[i], static_cast<std::int64_t>(buffer.nbytes()))
                                     .view(buffer.scalar_type())
                                     .view(buffer.sizes()));
    }
    return copy;
  }

  std::vector<NamedTensor> buffers_;
  std::vector<std::int64_t> offsets_;
  std::vector<std::uint32_t> sources_;
  Snapshot committed_, staged_;
};

}  // namespace troupe::train::detail
