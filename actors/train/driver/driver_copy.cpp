#include "actors/train/driver/driver_copy.h"

#include <algorithm>
#include <chrono>
#include <cstring>
#include <utility>

#include "actors/train/checkpoint/column_blocks.h"
#include "actors/train/rank/call_result.h"

namespace troupe::train {
namespace {

constexpr std::chrono::seconds kSignOfLife{5}, kMessageTimeout{60};
constexpr std::chrono::milliseconds kPollInterval{2};

// A rank that has lost its resources would not respond, so this returns as soon as the responses suffice.
Sources query_shards(std::span<const Handle<Rank>> ranks, const std::vector<StateTensor>& tensors,
                     const SourceRule& rule, std::chrono::seconds timeout,
                     std::vector<RankShards>& rank_shards) {
  std::vector<Future<RankShards>> calls;
  for (const auto& rank : ranks) calls.push_back(rank.call<&Rank::holding>());
  rank_shards.assign(ranks.size(), {});
  auto end = std::chrono::steady_clock::now() + timeout;
  Sources sources;
  for (std::size_t i = 0, left = calls.size();
       left > 0 && sources.ranks.empty() && std::chrono::steady_clock::now() < end;
       i = (i + 1) % calls.size()) {
    if (!calls[i].valid() || !calls[i].wait_for(kPollInterval)) continue;
    std::string ignored;
    rank_shards[i] = result_of(calls[i], ignored).value_or(RankShards());
    calls[i] = {};
    --left;
    sources = choose_sources(rank_shards, tensors, rule);
  }
  return sources;
}

Tensor in_row_major_order(const Tensor& value, const StateTensor& tensor) {
  if (tensor.column_bounds.empty() || value.numel() == 0) return value;
  auto blocked = [&](std::int64_t offset, std::int64_t count) {
    return value.reshape({-1}).slice(0, offset, offset + count);
  };
  return ColumnBlocks{tensor.shape.front(), tensor.column_bounds}
      .read_row_major(blocked, 0, value.numel())
      .reshape(value.shape());
}

// Programs read the result as f32, so only integers that f32 would round keep their type.
Tensor as_result_tensor(const Tensor& value) {
  Tensor converted = value.to(DType::f32);
  if (is_floating(value.dtype()) || value.numel() == 0) return converted;
  return std::memcmp(converted.to(value.dtype()).data(), value.data(), value.nbytes()) == 0 ? converted
                                                                                            : value;
}

}  // namespace

std::optional<DriverCopy> DriverCopy::take(std::span<const Handle<Rank>> ranks,
                                           const std::vector<StateTensor>& tensors, const SourceRule& rule,
                                           Contents contents, std::string& problem) {
  bool is_result = contents == Contents::state_dict;
  std::vector<RankShards> rank_shards;
  Sources sources =
      query_shards(ranks, tensors, rule, is_result ? kMessageTimeout : kSignOfLife, rank_shards);
  if (sources.ranks.empty()) {
    problem = "a rank that held a part of the state was lost";
    return std::nullopt;
  }
  DriverCopy copy;
  copy.tensors_ = tensors;
  copy.cursor_ = rank_shards[sources.ranks.front()].cursor;
  copy.values_.resize(tensors.size());
  // The driver acts as one more rank.
  std::vector<std::vector<Slice>> held(ranks.size());
  std::vector<std::vector<Slice>> wanted(ranks.size() + 1);
  for (std::uint32_t rank : sources.ranks) held[rank] = rank_shards[rank].slices;
  for (std::uint32_t i = 0; i < tensors.size(); ++i) {
    if (tensors[i].role == (is_result ? TensorRole::optimizer : TensorRole::constant)) continue;
    copy.values_[i] = Tensor::empty(tensors[i].dtype, Dims(std::span(tensors[i].shape)));
    wanted.back().push_back({i, 0, copy.values_[i].numel()});
  }
  std::vector<std::vector<Slice>> by_rank(ranks.size());
  for (const Transfer& transfer : plan_transfers(held, wanted))
    by_rank[transfer.from].push_back(transfer.slice);
  for (std::size_t rank = 0; rank < ranks.size(); ++rank) copy.read(ranks[rank], by_rank[rank], problem);
  return problem.empty() ? std::optional(std::move(copy)) : std::nullopt;
}

std::span<std::byte> DriverCopy::bytes_of(const Slice& slice) const {
  const Tensor& value = values_[slice.tensor];
  std::size_t width = size_of(value.dtype());
  return {static_cast<std::byte*>(value.data()) + static_cast<std::size_t>(slice.offset) * width,
          static_cast<std::size_t>(slice.count) * width};
}

void DriverCopy::read(const Handle<Rank>& rank, const std::vector<Slice>& slices, std::string& problem) {
  for (const std::vector<Slice>& message : into_messages(tensors_, slices)) {
    if (!problem.empty()) return;
    auto call = rank.call<&Rank::read>(message);
    if (!call.wait_for(kMessageTimeout)) problem = "a rank stopped responding while it sent its state";
    std::optional<Tensor> bytes = problem.empty() ? result_of(call, problem) : std::nullopt;
    if (!bytes) return;
    const auto* next = static_cast<const std::byte*>(bytes->data());
    for (const Slice& slice : message) {
      std::span<std::byte> target = bytes_of(slice);
      std::memcpy(target.data(), next, target.size());
      next += target.size();
    }
  }
}

void DriverCopy::give(const Handle<Rank>& rank, const std::vector<Slice>& share, std::string& problem) const {
  for (const std::vector<Slice>& message : into_messages(tensors_, share)) {
    if (!problem.empty()) return;
    Tensor bytes = Tensor::empty(DType::u8, {static_cast<std::int64_t>(byte_count(tensors_, message))});
    auto* next = static_cast<std::byte*>(bytes.data());
    for (const Slice& slice : message) next = std::ranges::copy(bytes_of(slice), next).out;
    auto call = rank.call<&Rank::write>(message, bytes);
    if (call.wait_for(kMessageTimeout))
      result_of(call, problem);
    else
      problem = "a rank stopped responding while it received its state";
  }
}

std::vector<Parameter> DriverCopy::to_parameters() && {
  std::vector<Parameter> parameters;
  std::vector<Parameter> aliases;
  for (std::size_t i = 0; i < tensors_.size(); ++i) {
    if (!values_[i].defined()) continue;
    Tensor value = as_result_tensor(in_row_major_order(std::exchange(values_[i], {}), tensors_[i]));
    bool is_trainable = tensors_[i].role == TensorRole::parameter;
    parameters.push_back({tensors_[i].name, value, is_trainable});
    for (const std::string& alias : tensors_[i].aliases) aliases.push_back({alias, value, is_trainable});
  }
  parameters.insert(parameters.end(), aliases.begin(), aliases.end());
  return parameters;
}

}  // namespace troupe::train
