// Decides which fields of two versions of a struct stand for each other. Snapshots, calls and constructor
// arguments share this rule (docs/design/calls.md). Pure; any thread.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/codec/layout_format.h"

namespace troupe::codec_internal {

// The names of the writer and the reader in messages, such as "the snapshot" and "this build".
struct Sides {
  std::string_view from, to;
};

// The indexes of a field in both versions. A field that only one of them has lacks the other index.
struct FieldPair {
  std::optional<std::size_t> from, to;
};

// Returns the fields in their order. Throws DecodeError if fields have moved, or if the pairs are ambiguous.
std::vector<FieldPair> pair_fields(const LayoutType& from, const LayoutType& to, Sides sides);

// Returns the field's number if the compiler has not revealed its name.
std::string field_name(const LayoutType& type, std::size_t index);

}  // namespace troupe::codec_internal
