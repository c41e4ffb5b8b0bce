// Reads the inputs of `troupe plan flexsp`. Any thread. Errors: Failed and Failure, which name the file and
// line.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "troupe/flexsp.h"

namespace troupe::tools {

// The file has one length per line, may have a title, and may be compressed with gzip.
std::vector<std::int64_t> read_sequence_lengths(const std::string& file);

// The model state, which is sharded over `gpus`, determines the memory that is left for tokens.
train::SequenceCostModel read_sequence_costs(const std::string& file, std::uint32_t gpus);

}  // namespace troupe::tools
