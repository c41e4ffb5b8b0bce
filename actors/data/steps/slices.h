// The records of a piece on several threads (oneTBB). Any thread, which takes part; errors are those of
// `work`.
#pragma once

#include <functional>
#include <span>

#include "actors/data/steps/block.h"

namespace troupe::data {

// The same block as `work` makes of all records at once.
Block in_slices(std::span<RawRecord> records, int threads,
                const std::function<Block(std::span<RawRecord>)>& work);

}  // namespace troupe::data
