#include "actors/train/rank/sums.h"

#include <algorithm>

namespace troupe::train {
namespace {

// A Contribution follows the gradients as floats that sum exactly: 2 for the loss, 1 flag and 8 bytes.
constexpr std::size_t kControlValues = 11, kDigest = 3;

void write_loss(std::span<float> control, double loss) {
  control[0] = static_cast<float>(loss);
  control[1] = static_cast<float>(loss - static_cast<double>(control[0]));
}

float byte_of(std::uint64_t digest, std::size_t i) { return static_cast<float>(digest >> (8 * i) & 255); }

Contribution read(std::span<const float> control, std::uint64_t own, std::uint32_t ranks) {
  Contribution all{static_cast<double>(control[0]) + control[1], control[2] > 0, own, true};
  for (std::size_t i = 0; i < 8; ++i)
    all.all_agree &= control[kDigest + i] == byte_of(own, i) * static_cast<float>(ranks);
  return all;
}

Tensor numbers(std::size_t count) { return Tensor::zeros(DType::f32, {static_cast<std::int64_t>(count)}); }

}  // namespace

Sums::Sums(const Group& group, std::uint32_t rank, std::uint32_t ranks, const State& state,
           const Settings& settings)
    : group_(group),
      settings_(settings),
      size_(state.size()),
      width_(size_ + kControlValues),
      rank_(rank),
      ranks_(ranks),
      total_(make(state)) {
  if (settings_.averaging == Averaging::fast) return;
  std::uint32_t shards = settings_.shards;
  for (std::uint32_t other = 0; other < ranks_; ++other) {
    auto nodes = nodes_of(shards_of(other, ranks_, shards), shards);
    all_.insert(all_.end(), nodes.begin(), nodes.end());
    if (other == rank_) own_ = std::move(nodes);
  }
  std::uint32_t widest = 1;
  for (Node node : own_) widest = std::max(widest, node.end - node.begin);
  for (std::uint32_t width = 1; width < 2 * widest; width *= 2) buffers_.push_back(make(state));
  if (ranks_ == 1) return;
  bool at_first = settings_.averaging == Averaging::parameter_server;
  for (std::uint64_t other = 0; other <= ranks_; ++other)
    slices_.push_back(
        static_cast<std::int64_t>(at_first ? (other == 0 ? 0 : width_) : other * width_ / ranks_));
  out_ = numbers(own_.size() * width_);
  in_ = numbers(all_.size() * static_cast<std::size_t>(slices_[rank_ + 1] - slices_[rank_]));
}

Sums::Buffer Sums::make(const State& state) const {
  Tensor flat = numbers(width_);
  return {flat, state.shaped(flat)};
}

void Sums::compute_node(const Compute& compute, Node node, std::size_t depth) {
  Buffer& to = buffers_[depth];
  std::span<float> all = to.flat.span<float>();
  if (node.is_leaf()) {
    std::fill(all.begin(), all.end(), 0.0f);
    write_loss(all.subspan(size_), compute({node.begin, settings_.shards}, to.shaped));
    return;
  }
  auto [left, right] = node.halves();
  compute_node(compute, left, depth);
  compute_node(compute, right, depth + 1);
  add(all.data(), buffers_[depth + 1].flat.span<float>().data(), width_);
}

void Sums::put(std::size_t row, std::span<const float> numbers) {
  float* to = out_.span<float>().data();
  for (std::size_t rank = 0; rank < ranks_; ++rank) {
    auto begin = static_cast<std::size_t>(slices_[rank]),
         count = static_cast<std::size_t>(slices_[rank + 1]) - begin;
    std::copy_n(numbers.data() + begin, count, to + own_.size() * begin + row * count);
  }
}

// Each rank sums its slice of all nodes, and the slices are then gathered.
void Sums::exchange() {
  std::vector<std::int64_t> counts;
  counts.reserve(ranks_);
  for (std::size_t rank = 0; rank < ranks_; ++rank)
    counts.push_back((slices_[rank + 1] - slices_[rank]) * static_cast<std::int64_t>(own_.size()));
  group_.all_to_all(out_, in_, counts).get();
  std::int64_t width = slices_[rank_ + 1] - slices_[rank_];
  if (width > 0) sum_nodes(all_, settings_.shards, in_.span<float>().data(), static_cast<std::size_t>(width));
  Tensor mine = in_.slice(0, 0, width);
  if (settings_.averaging == Averaging::parameter_server) {
    if (rank_ == 0) total_.flat.copy_from(mine);
    Tensor control =
        total_.flat.slice(0, static_cast<std::int64_t>(size_), static_cast<std::int64_t>(width_));
    group_.broadcast(control, 0).get();
  } else {
    group_.all_gather(mine, total_.flat).get();
  }
}

void Sums::compute_all(const Compute& compute) {
  std::span<float> all = total_.flat.span<float>();
  std::fill(all.begin(), all.end(), 0.0f);
  double loss = 0;
  std::uint32_t pieces = settings_.pieces * ranks_;
  for (std::uint32_t i = 0; i < settings_.pieces; ++i)
    loss += compute({rank_ * settings_.pieces + i, pieces}, total_.shaped);
  write_loss(all.subspan(size_), loss);
}

Contribution Sums::run(const Compute& compute, Contribution own) {
  auto write_control = [&](std::span<float> control) {
    control[2] = own.wants_to_stop ? 1.0f : 0.0f;
    for (std::size_t i = 0; i < 8; ++i) control[kDigest + i] = byte_of(own.digest, i);
  };
  if (settings_.averaging == Averaging::fast) {
    compute_all(compute);
    write_control(total_.flat.span<float>().subspan(size_));
    if (ranks_ > 1) group_.all_reduce(total_.flat).get();
  } else {
    for (std::size_t row = 0; row < own_.size(); ++row) {
      compute_node(compute, own_[row], 0);
      std::span<float> node = buffers_[0].flat.span<float>();
      if (row == 0) write_control(node.subspan(size_));
      ranks_ == 1 ? total_.flat.copy_from(buffers_[0].flat) : put(row, node);
    }
    if (ranks_ > 1) exchange();
  }
  return read(total_.flat.span<const float>().subspan(size_), own.digest, ranks_);
}

}  // namespace troupe::train
