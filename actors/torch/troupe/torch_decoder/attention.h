// Causal attention within the documents of a packed sequence.
//
// A layout is immutable, and any thread may use it. Errors: those of libtorch.
#pragma once

#include <bit>
#include <map>
#include <vector>

#include "troupe/architecture.h"
#include "troupe/torch_decoder/attention_kernels.h"
#include "troupe/torch_parallel/expert_parallel.h"
#include "troupe/torch_parallel/ring_attention.h"

namespace troupe::finetune::detail {

struct AttentionOptions {
  std::int64_t window = 0;
  double dropout = 0, cap = 0;  // See Architecture for the cap.
};

// A GPU attends to all documents in one call if it can. The other kernels take a batch of sequences of equal
// length, so documents whose lengths differ by less than a factor of two are padded into one batch. The
// padding follows each document, so no token sees it.
//
// The layers reach other tokens only through the virtual methods, which ShardedLayout distributes.
class PackedLayout {
 public:
  PackedLayout(const std::vector<std::int64_t>& lengths, const std::vector<Rope>& ropes,
               const at::TensorOptions& options)
      : lengths_(lengths) {
    std::map<int, std::vector<Document>> by_size;
    std::vector<std::int64_t> positions;
    std::vector<std::int64_t> bounds = {0};
    for (std::int64_t length : lengths) {
      by_size[static_cast<int>(std::bit_width(static_cast<std::uint64_t>(length - 1)))].push_back(
          {std::ssize(positions), length});
      for (std::int64_t position = 0; position < length; ++position) positions.push_back(position);
      bounds.push_back(std::ssize(positions));
      longest_ = std::max(longest_, length);
    }
    bounds_ = train::detail::upload(at::tensor(bounds).to(at::kInt), options.device());
    std::vector<std::int64_t> sources;
    std::vector<std::int64_t> places(positions.size());
    for (const auto& [size, documents] : by_size) add_group(documents, sources, places);
    if (groups_.size() > 1 || sources.size() > places.size()) {
      sources_ = train::detail::upload(at::tensor(sources, at::kLong), options.device());
      places_ = train::detail::upload(at::tensor(places, at::kLong), options.device());
    }
    at::Tensor all_positions = train::detail::upload(at::tensor(positions, at::kFloat), options.device());
    for (const Rope& rope : ropes) rotations_.push_back(make_rotation(rope, all_positions, options));
  }

  PackedLayout(const PackedLayout&) = delete;
  PackedLayout& operator=(const PackedLayout&) = delete;
  virtual ~PackedLayout() = default;

  // These enclose the attention and the feed-forward network of each layer.
  virtual at::Tensor enter_sublayer(const at::Tensor& x) const { return x; }
  virtual at::Tensor leave_sublayer(const at::Tensor& y) const { return y; }
  virtual train::MeshGroup tensor_group() const { return {}; }
  virtual train::MeshGroup expert_group() const { return {}; }
  virtual at::Tensor balancing_loss(const train::Routing& /*routing*/) const { return {}; }

  // Applies one of the constructor's ropes to [tokens, heads, head_dim].
  at::Tensor rotate(const at::Tensor& x, std::size_t rope) const {
    const auto& [cos, signed_sin] = rotations_[rope];
    std::int64_t features = cos.size(2);
    if (features == 0) return x;
    if (features < x.size(2))
      return at::cat({rotate(x.slice(2, 0, features), rope), x.slice(2, features)}, 2);
    return at::addcmul(x * cos, x.roll({features / 2}, {2}), signed_sin);
  }

  // All tensors have the shape [tokens, heads, head_dim]. Keys and values may have fewer heads.
  virtual at::Tensor attend(const at::Tensor& queries, const at::Tensor& keys, const at::Tensor& values,
                            const AttentionOptions& options) const {
    auto [window, dropout, cap] = options;
    // No fused kernel of libtorch caps the scores.
    if (cap > 0) return train::detail::attend_in_tiles({}, queries, keys, values, lengths_, window, cap);
    if (longest_ > 0 && can_attend_packed(queries, dropout))
      return attend_packed(queries, keys.to(queries.scalar_type()), values.to(queries.scalar_type()), bounds_,
                           longest_, window, dropout);
    variable_list q = in_groups(queries);
    variable_list k = in_groups(keys);
    variable_list v = in_groups(values);
    variable_list outputs;
    for (std::size_t i = 0; i < groups_.size(); ++i)
      outputs.push_back(attend_in_batch(q[i], k[i], v[i], window, dropout)
                            .transpose(1, 2)
                            .flatten(0, 1)
                            .to(queries.scalar_type()));
    at::Tensor padded = outputs.size() == 1 ? outputs.front() : at::cat(outputs);
    return places_.defined() ? padded.index_select(0, places_) : padded;
  }

 protected:
  void keep_rotations_of(const at::Tensor& tokens) {
    for (Rotation& rotation : rotations_)
      rotation = {rotation.cos.index_select(0, tokens), rotation.signed_sin.index_select(0, tokens)};
  }
  const std::vector<std::int64_t>& lengths() const { return lengths_; }

 private:
  struct Document {
    std::int64_t begin = 0, length = 0;
  };
  struct Group {
    std::int64_t documents = 0, length = 0;
  };

  struct Rotation {
    at::Tensor cos, signed_sin;  // [tokens, 1, rotated features]
  };

  Rotation make_rotation(const Rope& rope, const at::Tensor& positions,
                         const at::TensorOptions& options) const {
    auto on_device = [&](const auto& values) {
      return train::detail::upload(at::tensor(values, at::kFloat), options.device());
    };
    at::Tensor frequencies = on_device(rope.frequencies);
    if (!rope.long_frequencies.empty()) {
      std::vector<float> is_long;
      for (std::int64_t length : lengths_)
        is_long.insert(is_long.end(), static_cast<std::size_t>(length), length > rope.short_length ? 1 : 0);
      frequencies =
          at::where(on_device(is_long).gt(0).unsqueeze(1), on_device(rope.long_frequencies), frequencies);
    }
    at::Tensor angles = (positions.unsqueeze(1) * frequencies).unsqueeze(1);
    at::Tensor cos = angles.cos() * rope.amplitude;
    at::Tensor sin = angles.sin() * rope.amplitude;
    return {at::cat({cos, cos}, 2).to(options.dtype()), at::cat({-sin, sin}, 2).to(options.dtype())};
  }

  void add_group(const std::vector<Document>& documents, std::vector<std::int64_t>& sources,
                 std::vector<std::int64_t>& places) {
    std::int64_t longest = std::ranges::max(documents, {}, &Document::length).length;
    groups_.push_back({std::ssize(documents), longest});
    for (const Document& document : documents) {
      for (std::int64_t i = 0; i < longest; ++i) {
        if (i < document.length) places[static_cast<std::size_t>(document.begin + i)] = std::ssize(sources);
        sources.push_back(document.begin + std::min(i, document.length - 1));
      }
    }
  }

  // Returns [documents, heads, length, head_dim] for each group.
  variable_list in_groups(const at::Tensor& x) const {
    std::vector<std::int64_t> sizes;
    for (const Group& group : groups_) sizes.push_back(group.documents * group.length);
    variable_list parts =
        (sources_.defined() ? x.index_select(0, sources_) : x).to(product_type(x)).split_with_sizes(sizes);
    for (std::size_t i = 0; i < parts.size(); ++i)
      parts[i] = parts[i].unflatten(0, {groups_[i].documents, groups_[i].length}).transpose(1, 2);
    return parts;
  }

  std::vector<std::int64_t> lengths_;
  at::Tensor bounds_;  // See attend_packed().
  std::int64_t longest_ = 0;
  std::vector<Group> groups_;
  // Map padded positions to tokens, and tokens to padded positions. Both are undefined for the identity.
  at::Tensor sources_, places_;
  std::vector<Rotation> rotations_;
};

}  // namespace troupe::finetune::detail
