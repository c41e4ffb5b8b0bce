// Processes a piece on several threads (oneTBB), including the caller's. Any thread. Errors: those of `work`.
#pragma once

#include <functional>
#include <span>

#include "actors/data/steps/block.h"

namespace troupe::data {

void append_texts(Block& to, const Block& more);

// Returns the same block as one call of `work` with all records would.
Block in_slices(std::span<RawRecord> records, int threads,
                const std::function<Block(std::span<RawRecord>)>& work);

}  // namespace troupe::data
