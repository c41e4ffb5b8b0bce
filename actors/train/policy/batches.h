// Decides the size of each batch and the number of steps. Pure.
#pragma once

#include <cstdint>

#include "troupe/detail/train_engine.h"

namespace troupe::train {

inline std::uint64_t divide_up(std::uint64_t dividend, std::uint64_t divisor) {
  return (dividend + divisor - 1) / divisor;
}

// True if the program has asked for a fixed order of summation, and so for unchanging results.
bool has_fixed_shards(const Settings& settings);

// Returns the length of the training, which has consumed `position` samples in `step` steps and in
// `skipped_batches`. The batch size may have been different until now.
std::uint64_t total_steps(const Settings& settings, std::uint64_t dataset_size, std::uint64_t step,
                          std::uint64_t position, std::uint64_t skipped_batches = 0);

// Returns the number of batches from one position in the sample order to a later one.
std::uint64_t batches_between(const Settings& settings, std::uint64_t dataset_size, std::uint64_t begin,
                              std::uint64_t end);

// With epochs(), the torch engine ends each epoch with a short batch, as PyTorch's DataLoader does. The
// batches of other models span epochs, and only the last batch is short.
detail::StepPlan plan_step(const Settings& settings, std::uint64_t dataset_size, std::uint64_t step,
                           std::uint64_t steps, std::uint64_t position);

// Returns the number of micro-batches into which the host engine splits each shard.
std::uint32_t micro_batches_per_shard(const Settings& settings);

}  // namespace troupe::train
