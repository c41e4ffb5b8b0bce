// Writes rows to files in the staging directory of an output. This runs in a task, on any thread.
// Errors: Failure if the disk is full, and those of RowSet.
#pragma once

#include "actors/data/steps/block.h"

namespace troupe::data {

// `settings` are those of a write step (shard_writer.h). The files are added to the block's shards. If this
// node does not have the directory, their contents are added too.
void write_shard(const Record& settings, const RowSet& rows, Block& block);

}  // namespace troupe::data
