// Decides whose slices of the state the ranks continue from, and which slices must move. Pure.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "actors/train/policy/loss_history.h"
#include "troupe/detail/train_engine.h"

namespace troupe::train {

using detail::Slice;
using detail::StateTensor;
using detail::TensorRole;

// How far the training is. All ranks have the same value.
struct Cursor {
  std::uint64_t step = 0, position = 0, skipped_batches = 0;
  double loss = 0;
  LossHistory history = {};
  // Increases when the state is replaced, so that a rank that missed a rollback does not seem to be ahead.
  std::uint32_t lineage = 0;
};

// The part of the state that a rank has.
struct RankShards {
  bool is_valid = false;
  Cursor cursor = {};
  std::uint32_t shard = 0, shards = 1;
  detail::Checksums checksums = {};
  std::vector<Slice> slices = {};
};

struct SourceRule {
  std::uint64_t min_step = 0;
  std::uint32_t min_lineage = 0;
  bool breaks_ties = false;  // Whether the first replica wins if there is no majority.
};

struct Sources {
  std::vector<std::uint32_t> ranks;  // Empty if the ranks do not have the whole state at any step.
  bool has_tie = false;              // Whether replicas disagreed without a majority.
};

// Returns the ranks that together have the whole state at the highest step. A rank whose checksum differs
// from the majority of its replicas is left out.
Sources choose_sources(const std::vector<RankShards>& rank_shards, const std::vector<StateTensor>& tensors,
                       const SourceRule& rule);

struct Transfer {
  std::uint32_t from = 0, to = 0;
  Slice slice;
  bool operator==(const Transfer&) const = default;
};

// Returns transfers that give every rank the slices that it wants, in an order that keeps all links busy. A
// rank is its own source where possible. No transfer exceeds a chunk. Throws Failure if no rank holds an
// element.
std::vector<Transfer> plan_transfers(const std::vector<std::vector<Slice>>& held,
                                     const std::vector<std::vector<Slice>>& wanted);

// Cuts a rank's slices into chunks, and returns those that it saves and loads on behalf of its replicas.
std::vector<Slice> share_of(const std::vector<Slice>& slices, const std::vector<detail::Copy>& copies);

std::size_t byte_count(const std::vector<StateTensor>& tensors, std::span<const Slice> slices);
// Groups the slices into messages of about 8 MiB.
std::vector<std::vector<Slice>> into_messages(const std::vector<StateTensor>& tensors,
                                              const std::vector<Slice>& slices);

// Returns the index of each rank's shard group. `group_size` is 0 for the ranks of a node. If the groups
// would differ in size, the result is empty.
std::vector<std::uint32_t> assign_shard_groups(const std::vector<std::string>& nodes,
                                               std::uint32_t group_size);

}  // namespace troupe::train
