// A cursor over the values in a snapshot that load() has yet to read. It can step into a value, so that the
// parts are read one by one.
//
// The layout and the bytes must outlive it. One thread. Throws DecodeError for corrupt tokens.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "core/codec/layout_format.h"

namespace troupe::codec_internal {

class SavedValues {
 public:
  static constexpr TypeIndex kRaw = ~TypeIndex{0};  // Bytes that were appended without encode().

  // The whole snapshot.
  SavedValues(const Layout& layout, std::span<const std::byte> bytes);
  // One value at an unknown position, such as any element of a container.
  SavedValues(const Layout& layout, TypeIndex type);

  std::optional<TypeIndex> peek();  // Returns nothing at the end.
  // These three require that peek() has returned a value that is not raw.
  void pop();
  void enter_product();
  bool enter_sequence();  // Passes the count, or returns false if that is unknown.

  // The next eight bytes as a count, if the position is known and the snapshot can have that many elements.
  std::optional<std::uint64_t> count_here();
  // Passes the values before the offset. Returns false if it is inside a number or a value of unknown size.
  bool skip_to(std::uint64_t target);
  // Passes values without bytes. Returns the next other value.
  std::optional<TypeIndex> skip_empty();

  // The caller may take whole tokens by itself while the cursor is between two of them.
  bool is_between_tokens() const { return pending_.empty(); }
  std::string_view& tokens() { return tokens_; }
  void set_offset(std::uint64_t offset);  // Of the next value.

 private:
  struct Run {
    TypeIndex type;
    std::uint64_t count;  // Of values, or of raw bytes. Never 0.
  };

  void drop(std::uint64_t count);
  void push(TypeIndex type, std::uint64_t count);
  std::optional<std::uint64_t> offset();
  // These advance `at`, and return false if the end of the value is unknown or beyond the snapshot.
  bool pass(TypeIndex index, std::uint64_t count, std::uint64_t& at, int depth) const;
  bool pass_one(const LayoutType& type, std::uint64_t& at, int depth) const;
  template <class Number>
  bool read_number(Number& number, std::uint64_t& at) const;

  const Layout& layout_;
  std::span<const std::byte> bytes_;
  std::string_view tokens_;
  std::vector<Run> pending_;  // The last one is next.
  // The next value starts at offset_ plus the sizes of passed_, which are computed only on demand.
  std::optional<std::uint64_t> offset_;
  std::vector<TypeIndex> passed_;
};

}  // namespace troupe::codec_internal
