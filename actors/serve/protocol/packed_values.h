// Tensors as the body of a frame (engine/frame.h). Each is the size of its label (32 bits) and of its data
// (64 bits), the label "DATATYPE SIZE,SIZE,… NAME", and the data as in the binary form of the inference
// protocol.
//
// Pure; any thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "troupe/serve.h"

namespace troupe::serve {

std::string pack_values(const Values& values);
Values unpack_values(std::string_view bytes);  // Throws std::out_of_range if they are invalid.

// The data of a BYTES tensor, in which each string follows its length.
std::string pack_texts(const std::vector<std::string>& texts);
std::vector<std::string> unpack_texts(std::string_view bytes);

}  // namespace troupe::serve
