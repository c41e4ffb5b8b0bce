// Converts elements between dtypes, by the rules of Tensor::to(). Thread-safe.
#pragma once

#include <cstddef>

#include "core/tensor/dtype.h"

namespace troupe {

// Converts `count` contiguous elements. The buffers must not overlap.
void convert(DType to_type, void* to, DType from_type, const void* from, std::size_t count);

}  // namespace troupe
