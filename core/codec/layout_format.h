// The stored form of a layout: a table of types, and a token for each value that was encoded.
//
// A token is a variable-length number. 0 is followed by a count of raw bytes, and any other number n stands
// for the type roots[n - 1]. The tokens are stored with repetitions removed, so a loop takes a few bytes.
//
// Plain values; any thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/codec/shape.h"

namespace troupe::codec_internal {

using TypeIndex = std::uint32_t;

// The stored members of TypeFacts. Each of a sequence, an optional and a pointer has one part.
struct LayoutType {
  Form form = Form::custom;
  std::uint64_t size = 0;
  std::vector<TypeIndex> parts;
  member_names::Type names;
};

inline bool is_number(const LayoutType& type) { return type.form <= Form::floating_point; }
// Whether its encoding consists of its parts alone.
inline bool is_product(const LayoutType& type) {
  return type.form >= Form::enumeration && type.form <= Form::array;
}

// The name of a type for messages. `parts` are the names of its parts.
std::string form_text(Form form, std::uint64_t size, const std::string& parts);
std::string type_text(const std::vector<LayoutType>& types, TypeIndex index);

// Collects the types of this build.
class TypeTable {
 public:
  struct Struct {
    Shape in_archive = nullptr;
    bool has_defaults = false;
  };

  TypeIndex add(Shape shape);  // Also adds its parts, and invalidates references to types.
  bool has_struct(Shape in_archive) const;
  const std::vector<LayoutType>& types() const { return types_; }
  const Struct& struct_at(TypeIndex index) const { return structs_.at(index); }

 private:
  std::vector<LayoutType> types_;
  std::map<Shape, TypeIndex> indexes_;
  std::map<TypeIndex, Struct> structs_;
};

inline constexpr std::uint64_t kRawToken = 0;
inline constexpr std::uint64_t kOneByteTokens = 0x80;

void append_varint(std::string& to, std::uint64_t number);
std::uint64_t take_varint(std::string_view& from);  // Throws DecodeError.

std::string format_layout(std::uint64_t size, const std::vector<LayoutType>& types,
                          const std::vector<TypeIndex>& roots, std::string_view tokens);

struct Layout {
  std::uint64_t size = 0;  // The bytes of the snapshot.
  std::vector<LayoutType> types;
  std::vector<TypeIndex> roots;
  std::string tokens;
  std::vector<std::optional<std::uint64_t>> fixed_sizes;  // For each type whose values all have one size.
};

// Validates everything except the tokens. Throws DecodeError, also if the snapshot is longer than
// `available`.
Layout parse_layout(std::string_view text, std::uint64_t available);

[[noreturn]] void throw_corrupt_layout();

}  // namespace troupe::codec_internal
