// Reads the keys with which pipeline files and training files select their records. Nothing runs yet.
//
// Any thread. Errors: InvalidArgument, which names the line, and NotFound.
#pragma once

#include <array>
#include <functional>
#include <vector>

#include "actors/support/settings/section.h"
#include "troupe/records.h"

namespace troupe::data {

// The functions below read these keys and `input`, which a training file calls `files`.
inline constexpr std::array kSourceKeys = {"config",        "split",      "read",
                                           "mix",           "steps",      "validation",
                                           "decontaminate", "depends_on", "max_dropped_fraction"};

using ChangeReadOptions = std::function<ReadOptions(ReadOptions)>;

// Returns each split of the input, after all keys.
std::vector<NamedRecords> read_splits(const settings::Section& top);

// These are its stages, for a caller that chooses the splits. `change` applies to each input.
Records read_source(const settings::Section& top, const ChangeReadOptions& change);
SplitOptions read_validation_keys(const settings::Section& top);
std::vector<NamedRecords> apply_decontaminate(std::vector<NamedRecords> splits, const settings::Section& top);

}  // namespace troupe::data
