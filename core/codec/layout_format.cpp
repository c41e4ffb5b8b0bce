#include "core/codec/layout_format.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstring>
#include <span>

#include "core/codec/archive.h"

namespace troupe::codec_internal {
namespace {

constexpr std::uint8_t kLayoutVersion = 1;
constexpr int kMaxProductDepth = 256;
constexpr std::uint64_t kMaxFixedSize = std::uint64_t{1} << 62U;
// Only values without bytes can have more tokens than this factor allows.
constexpr std::uint64_t kTokenBytesPerByte = 4;
constexpr std::uint64_t kSpareTokenBytes = 16 << 20;

std::uint64_t word_at(std::string_view text, std::size_t at) {
  std::uint64_t word = 0;
  std::memcpy(&word, text.data() + at, sizeof word);
  return word;
}

// LZ77. The result alternates between a literal (its length and bytes) and a repetition (length and
// distance).
std::string remove_repetitions(std::string_view text) {
  constexpr std::size_t kWord = 8;
  std::vector<std::size_t> last_seen(1U << 12U, text.size());
  std::string out;
  std::size_t literal = 0;
  auto end_literal = [&](std::size_t end) {
    append_varint(out, end - literal);
    out += text.substr(literal, end - literal);
  };
  for (std::size_t at = 0; at + kWord <= text.size();) {
    std::uint64_t word = word_at(text, at);
    std::size_t earlier = std::exchange(last_seen[(word * 0x9e3779b97f4a7c15U) >> 52U], at);
    if (earlier >= at || word_at(text, earlier) != word) {
      ++at;
      continue;
    }
    std::size_t length = kWord;
    while (at + length + kWord <= text.size() &&
           word_at(text, earlier + length) == word_at(text, at + length))
      length += kWord;
    end_literal(at);
    append_varint(out, length);
    append_varint(out, at - earlier);
    at += length;
    literal = at;
  }
  end_literal(text.size());
  return out;
}

std::string restore_repetitions(std::string_view packed, std::uint64_t size) {
  std::string out;
  out.reserve(size);
  while (true) {
    std::uint64_t literal = take_varint(packed);
    if (literal > packed.size() || literal > size - out.size()) throw_corrupt_layout();
    out += packed.substr(0, literal);
    packed.remove_prefix(literal);
    if (packed.empty()) break;
    std::uint64_t length = take_varint(packed);
    std::uint64_t distance = take_varint(packed);
    if (length > size - out.size() || distance == 0 || distance > out.size()) throw_corrupt_layout();
    for (std::size_t from = out.size() - distance; length > 0;) {
      std::size_t step = std::min<std::size_t>(length, out.size() - from);
      out.append(out, from, step);
      length -= step;
    }
  }
  if (out.size() != size) throw_corrupt_layout();
  return out;
}

bool is_well_formed(const LayoutType& type, std::size_t types) {
  if (std::ranges::any_of(type.parts, [&](TypeIndex part) { return part >= types; })) return false;
  if (is_number(type)) return type.parts.empty() && type.size > 0 && type.size <= 16;
  if (type.form == Form::structure || type.form == Form::tuple || type.form == Form::variant) return true;
  return type.form == Form::custom || (type.form < Form::custom && type.parts.size() == 1);
}

// Fills in the fixed sizes, and refuses a product that contains itself.
class SizeFinder {
 public:
  explicit SizeFinder(Layout& layout) : layout_(layout), heights_(layout.types.size(), 0) {
    layout.fixed_sizes.resize(layout.types.size());
  }

  // Returns how many levels of products the type has, plus one.
  int visit(TypeIndex index, int depth) {
    if (depth + heights_[index] > kMaxProductDepth) throw_corrupt_layout();
    if (heights_[index] > 0) return heights_[index];
    const LayoutType& type = layout_.types[index];
    int height = 1;
    std::optional<std::uint64_t> size;
    if (is_number(type)) size = type.size;
    if (is_product(type)) {
      size = 0;
      for (TypeIndex part : type.parts) {
        height = std::max(height, visit(part, depth + 1) + 1);
        const auto& part_size = layout_.fixed_sizes[part];
        size = size && part_size ? std::optional(*size + *part_size) : std::nullopt;
        if (size > kMaxFixedSize) throw_corrupt_layout();
      }
    }
    if (type.form == Form::array && type.size == 0) {
      size = 0;
    } else if (type.form == Form::array && size) {
      if (*size > kMaxFixedSize / type.size) throw_corrupt_layout();
      *size *= type.size;
    }
    layout_.fixed_sizes[index] = size;
    heights_[index] = height;
    return height;
  }

 private:
  Layout& layout_;
  std::vector<int> heights_;  // 0 until the type has been visited.
};

std::string text_within(const std::vector<LayoutType>& types, TypeIndex index, int& budget) {
  const LayoutType& type = types[index];
  if (--budget < 0) return "...";
  if (type.form == Form::custom)
    return type.names.name + (type.size != 0 ? " (versioned serialization)" : " (custom serialization)");
  if (!type.names.name.empty()) return type.names.name;
  std::string parts;
  for (TypeIndex part : type.parts)
    if (budget >= 0) parts += (parts.empty() ? "" : ", ") + text_within(types, part, budget);
  return type.form == Form::sequence && parts == "int8" ? "text" : form_text(type.form, type.size, parts);
}

}  // namespace

std::string form_text(Form form, std::uint64_t size, const std::string& parts) {
  switch (form) {
    case Form::boolean:
      return "bool";
    case Form::signed_integer:
      return fmt::format("int{}", 8 * size);
    case Form::unsigned_integer:
      return fmt::format("uint{}", 8 * size);
    case Form::floating_point:
      return fmt::format("float{}", 8 * size);
    case Form::array:
      return fmt::format("[{} x {}]", parts, size);
    case Form::sequence:
      return fmt::format("[{}]", parts);
    case Form::optional:
      return parts + " or nothing";
    case Form::variant:
      return fmt::format("one of ({})", parts);
    case Form::unique_pointer:
      return "unique pointer to " + parts;
    case Form::shared_pointer:
      return "shared pointer to " + parts;
    default:
      return fmt::format("({})", parts);
  }
}

std::string type_text(const std::vector<LayoutType>& types, TypeIndex index) {
  int budget = 32;
  return text_within(types, index, budget);
}

TypeIndex TypeTable::add(Shape shape) {
  auto index = static_cast<TypeIndex>(types_.size());
  auto [known, is_new] = indexes_.emplace(shape, index);
  if (!is_new) return known->second;
  TypeFacts facts;
  shape(facts);
  types_.push_back({facts.form, facts.size, {}, std::move(facts.names)});
  if (facts.form == Form::structure) structs_[index] = {facts.in_archive, facts.has_defaults};
  std::vector<TypeIndex> parts;
  parts.reserve(facts.parts.size());
  for (Shape part : facts.parts) parts.push_back(add(part));
  if (facts.form == Form::sequence && parts.size() > 1) {  // The entries of a map.
    types_.push_back({Form::tuple, 0, parts, {}});
    parts = {static_cast<TypeIndex>(types_.size() - 1)};
  }
  types_[index].parts = std::move(parts);
  return index;
}

bool TypeTable::has_struct(Shape in_archive) const {
  return std::ranges::any_of(structs_,
                             [&](const auto& entry) { return entry.second.in_archive == in_archive; });
}

void append_varint(std::string& to, std::uint64_t number) {
  for (; number >= 0x80; number >>= 7U) to += static_cast<char>(number | 0x80U);
  to += static_cast<char>(number);
}

std::uint64_t take_varint(std::string_view& from) {
  std::uint64_t number = 0;
  for (unsigned shift = 0; shift < 64 && !from.empty(); shift += 7) {
    auto byte = static_cast<std::uint8_t>(from.front());
    from.remove_prefix(1);
    number |= std::uint64_t{byte & 0x7fU} << shift;
    if (byte < 0x80) return number;
  }
  throw_corrupt_layout();
}

std::string format_layout(std::uint64_t size, const std::vector<LayoutType>& types,
                          const std::vector<TypeIndex>& roots, std::string_view tokens) {
  Writer to;
  write(to, kLayoutVersion);
  write(to, size);
  write(to, types);
  write(to, roots);
  write(to, std::uint64_t{tokens.size()});
  write(to, remove_repetitions(tokens));
  return {reinterpret_cast<const char*>(to.bytes().data()), to.size()};
}

Layout parse_layout(std::string_view text, std::uint64_t available) {
  Reader from(std::as_bytes(std::span(text)));
  std::uint8_t version = 0;
  read(from, version);
  if (version != kLayoutVersion) {
    throw DecodeError(fmt::format(
        "the snapshot's layout has version {}, but this build reads version {}; use a later release", version,
        kLayoutVersion));
  }
  Layout layout;
  std::uint64_t token_bytes = 0;
  std::string packed;
  try {
    read(from, layout.size);
    read(from, layout.types);
    read(from, layout.roots);
    read(from, token_bytes);
    read(from, packed);
  } catch (const DecodeError&) {
    throw_corrupt_layout();
  }
  if (layout.size > available)
    throw DecodeError(
        fmt::format("the snapshot has {} bytes, but its layout describes {}", available, layout.size));
  std::size_t types = layout.types.size();
  if (from.remaining() > 0 || token_bytes > kTokenBytesPerByte * layout.size + kSpareTokenBytes ||
      std::ranges::any_of(layout.roots, [&](TypeIndex root) { return root >= types; }) ||
      !std::ranges::all_of(layout.types, [&](const LayoutType& type) { return is_well_formed(type, types); }))
    throw_corrupt_layout();
  SizeFinder sizes(layout);
  for (TypeIndex index = 0; index < types; ++index) sizes.visit(index, 0);
  layout.tokens = restore_repetitions(packed, token_bytes);
  return layout;
}

void throw_corrupt_layout() { throw DecodeError("the snapshot's layout is corrupt"); }

}  // namespace troupe::codec_internal
