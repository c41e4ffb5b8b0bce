// Object references in a constructor's arguments. The head stores the arguments as bytes, so these begin with
// a list of the objects, and the spawning process keeps the objects alive for as long as the actor lives.
//
// Any thread but the control thread.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "core/codec/buffer.h"

namespace troupe {

// All attachments must be objects.
std::vector<std::byte> with_object_list(std::span<const std::byte> arguments, const Attachments& objects);
// Takes the list off, if there is one, and returns references to its objects. Throws DecodeError.
Attachments take_object_list(std::span<const std::byte>& arguments);

}  // namespace troupe
