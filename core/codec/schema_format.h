// The parsed form of a schema (core/codec/schema.h), and the walk over a value of a described type.
//
// Thread-safe.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "core/codec/layout_format.h"

namespace troupe {
class InArchive;
}

namespace troupe::codec_internal {

struct Schema {
  Layout layout;  // It has one root, and no tokens.
  // The encoded default of each field, for the structs that have a default constructor.
  std::map<TypeIndex, std::vector<std::string>> defaults;
};

Schema parse_schema(std::string_view text);  // Throws DecodeError, also for a later version.

// Moves the archive over one value. Throws DecodeError if the bytes are no such value, or if the value has a
// part with custom serialization whose type this program does not know.
void skip_value(const Layout& layout, TypeIndex index, InArchive& from);

// Reads how many values follow a sequence's count, a flag or a pointer's number, or a variant's index.
std::uint64_t read_prefix(const LayoutType& type, InArchive& from);

}  // namespace troupe::codec_internal
