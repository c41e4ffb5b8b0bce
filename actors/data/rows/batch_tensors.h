// Copies rows to tensors. Any thread.
#pragma once

#include <cstddef>

#include "actors/data/rows/packer.h"
#include "troupe/data.h"

namespace troupe::data {

Batch batch_of(const RowList& rows, std::size_t from, std::size_t count);

}  // namespace troupe::data
