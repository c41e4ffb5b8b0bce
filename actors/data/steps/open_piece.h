// Reads the piece of a task, in a worker, on any thread. Errors: those of the files and of RowSet.
#pragma once

#include <functional>

#include "actors/data/steps/block.h"

namespace troupe::data {

Buffer open_text(const Piece& piece);  // For lines and parts.
// For the other sources. A table gives its rows a block at a time. Those of files are counted in `block`.
void open_rows(const Plan& plan, const Piece& piece, Block& block, const std::function<void(RowSet)>& use);

// Returns the request that names a local table for Python.
Record table_request(const File& file, Format format);

}  // namespace troupe::data
