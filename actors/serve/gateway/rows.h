// Which requests can be computed together. Pure; any thread.
#pragma once

#include <cstdint>
#include <optional>

#include "troupe/serve.h"

namespace troupe::serve {

// How many rows these inputs are; nothing: they are not rows. For a model that declares no inputs they are if
// all have two dimensions at least, and the same first one.
std::optional<std::int64_t> rows_of(const Values& inputs, const Signature& signature);
// Of two that are rows: they differ only in how many, and in their values.
bool are_alike(const Values& a, const Values& b);

}  // namespace troupe::serve
