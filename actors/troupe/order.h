// The order of samples in training and in batches. It depends only on the seed, the epoch and the position,
// so it is the same on any number of machines, and resuming costs the same at any position. Pure.
#pragma once

#include <cstdint>
#include <vector>

#include "troupe/detail/library_abi.h"

namespace troupe::order {

// Hashes two numbers, with the same result on every machine (splitmix64; Steele, Lea, Flood 2014).
std::uint64_t mix(std::uint64_t a, std::uint64_t b);

// Returns the sample at a position in an epoch of `count` samples. Each sample occurs once per epoch.
std::uint64_t sample_at(std::uint64_t seed, std::uint64_t epoch, std::uint64_t position, std::uint64_t count);

// Returns the samples at the positions [begin, end) of the concatenated epochs.
std::vector<std::uint64_t> samples_between(std::uint64_t seed, std::uint64_t begin, std::uint64_t end,
                                           std::uint64_t count);

}  // namespace troupe::order
