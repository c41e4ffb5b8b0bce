// Decides which requests can share a batch. Pure; any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "troupe/serve.h"

namespace troupe::serve {

// Returns the first dimension, if all inputs share it and it is a batch dimension. For a model that declares
// no inputs, that requires at least two dimensions.
std::optional<std::int64_t> rows_of(const Values& inputs, const Signature& signature);
// Divides inputs that consist of rows into parts of at most this many rows.
std::vector<Values> slice_rows(Values inputs, std::int64_t max_rows);
// Returns a hash other than 0, which is equal for inputs that are alike.
std::uint64_t batch_kind_of(const Values& inputs);
// Returns whether two inputs that consist of rows differ only in their numbers of rows and their values.
bool are_alike(const Values& a, const Values& b);

}  // namespace troupe::serve
