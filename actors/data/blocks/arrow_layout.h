// Lets C++ use the columns of a block without an Arrow library.
//
// A layout is the tree of Arrow's C data interface as JSON, with offsets into the block in the place of
// pointers. pyarrow describes it when it writes the block (c_data.py), so C++ does not parse Arrow's IPC
// format. All functions are thread-safe.
#pragma once

#include <cstdint>
#include <string>

#include "actors/data/base/buffer.h"
#include "troupe/arrow.h"
#include "troupe/detail/record_functions.h"

namespace troupe::data {

ArrowBatch open_layout(const Record& layout, const Buffer& block);  // The batch shares the block.

// Returns whether the type consists of booleans, integers, floats, strings, bytes, lists and structs.
bool has_json_values(const ArrowSchema& schema);
Record value_at(const ArrowSchema& schema, const ArrowArray& array, std::int64_t index);  // For those types.

// Appends the buffers of an array to `block`, and returns their layout, which also has their sizes. Throws
// InvalidArgument for dictionaries, maps, unions and views.
Record copy_to_block(const ArrowSchema& schema, const ArrowArray& array, std::string& block);

}  // namespace troupe::data
