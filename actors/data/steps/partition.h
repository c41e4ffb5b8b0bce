// What the tasks of a shuffle or a sort do with their rows; records/exchange.h describes the algorithm.
// `order` is the settings of a sort, or empty for a shuffle. Any thread. Errors: those of RowSet.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "actors/data/steps/block.h"

namespace troupe::data {

std::uint64_t random_key(std::uint64_t seed, std::uint64_t position);
RowSet with_random_keys(RowSet rows, const Keying& keying);

// Returns a few of the rows, encoded, with only the fields of the sort.
std::string sample_keys(const RowSet& rows, const Record& settings);

// Returns a slice for each partition. One without rows is empty.
std::vector<ObjectSlice<char>> partition_rows(const RowSet& rows, const Partitioning& partitioning,
                                              const std::string& order);
RowSet order_partition(const RowSet& rows, const std::string& order);

}  // namespace troupe::data
