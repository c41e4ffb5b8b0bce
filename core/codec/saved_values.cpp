#include "core/codec/saved_values.h"

#include <algorithm>
#include <cstring>

namespace troupe::codec_internal {
namespace {

constexpr std::size_t kMaxUnmeasuredValues = 1024;
constexpr int kMaxValueDepth = 1024;
constexpr std::uint64_t kMaxEmptyElements = 1U << 24U;

}  // namespace

SavedValues::SavedValues(const Layout& layout, std::span<const std::byte> bytes)
    : layout_(layout), bytes_(bytes), tokens_(layout.tokens), offset_(0) {}

SavedValues::SavedValues(const Layout& layout, TypeIndex type) : layout_(layout), pending_{{type, 1}} {}

std::optional<TypeIndex> SavedValues::peek() {
  while (pending_.empty() && !tokens_.empty()) {
    std::uint64_t token = take_varint(tokens_);
    if (token > layout_.roots.size()) throw_corrupt_layout();
    if (token == kRawToken)
      push(kRaw, take_varint(tokens_));
    else
      push(layout_.roots[token - 1], 1);
  }
  if (pending_.empty()) return std::nullopt;
  return pending_.back().type;
}

void SavedValues::push(TypeIndex type, std::uint64_t count) {
  if (count > 0) pending_.push_back({type, count});
}

void SavedValues::drop(std::uint64_t count) {
  pending_.back().count -= count;
  if (pending_.back().count == 0) pending_.pop_back();
}

void SavedValues::pop() {
  if (passed_.size() == kMaxUnmeasuredValues) offset();
  if (offset_) passed_.push_back(pending_.back().type);
  drop(1);
}

void SavedValues::enter_product() {
  const LayoutType& type = layout_.types[pending_.back().type];
  drop(1);
  for (std::size_t i = type.parts.size(); i > 0; --i)
    push(type.parts[i - 1], type.form == Form::array ? type.size : 1);
}

bool SavedValues::enter_sequence() {
  std::optional<std::uint64_t> count = count_here();
  if (!count || !offset_) return false;
  TypeIndex element = layout_.types[pending_.back().type].parts[0];
  drop(1);
  *offset_ += sizeof(std::uint64_t);
  push(element, *count);
  return true;
}

std::optional<std::uint64_t> SavedValues::count_here() {
  std::optional<std::uint64_t> at = offset();
  std::uint64_t count = 0;
  if (!at || !read_number(count, *at) || count > bytes_.size() + kMaxEmptyElements) return std::nullopt;
  return count;
}

bool SavedValues::skip_to(std::uint64_t target) {
  if (!offset()) return false;
  while (offset_ && *offset_ < target) {
    std::optional<TypeIndex> next = peek();
    if (!next) return true;  // The reader may have more bytes than the snapshot.
    std::uint64_t gap = target - *offset_;
    std::uint64_t count = pending_.back().count;
    std::optional<std::uint64_t> size = *next == kRaw ? 1 : layout_.fixed_sizes[*next];
    std::uint64_t end = *offset_;
    if (size && *size <= gap) {
      if (*size > 0) count = std::min(count, gap / *size);
      *offset_ += count * *size;
      drop(count);
    } else if (pass(*next, 1, end, 0) && end <= target) {
      offset_ = end;
      drop(1);
    } else if (is_product(layout_.types[*next])) {
      enter_product();
    } else if (layout_.types[*next].form != Form::sequence || gap < sizeof(std::uint64_t) ||
               !enter_sequence()) {
      return false;
    }
  }
  return offset_ == target;
}

std::optional<TypeIndex> SavedValues::skip_empty() {
  std::optional<TypeIndex> next = peek();
  while (next && *next != kRaw && layout_.fixed_sizes[*next] == 0) {
    pending_.pop_back();
    next = peek();
  }
  return next;
}

void SavedValues::set_offset(std::uint64_t offset) {
  offset_ = offset;
  passed_.clear();
}

std::optional<std::uint64_t> SavedValues::offset() {
  for (TypeIndex type : passed_)
    if (offset_ && !pass(type, 1, *offset_, 0)) offset_.reset();
  passed_.clear();
  return offset_;
}

template <class Number>
bool SavedValues::read_number(Number& number, std::uint64_t& at) const {
  if (at > bytes_.size() || bytes_.size() - at < sizeof number) return false;
  std::memcpy(&number, bytes_.data() + at, sizeof number);
  at += sizeof number;
  return true;
}

bool SavedValues::pass(TypeIndex index, std::uint64_t count, std::uint64_t& at, int depth) const {
  if (at > bytes_.size() || depth > kMaxValueDepth) return false;
  if (const auto& size = layout_.fixed_sizes[index]) {
    if (*size > 0 && count > (bytes_.size() - at) / *size) return false;
    at += count * *size;
    return true;
  }
  for (; count > 0; --count)  // Each of these values takes at least one byte.
    if (!pass_one(layout_.types[index], at, depth + 1)) return false;
  return true;
}

bool SavedValues::pass_one(const LayoutType& type, std::uint64_t& at, int depth) const {
  if (is_product(type)) {
    std::uint64_t count = type.form == Form::array ? type.size : 1;
    return std::ranges::all_of(type.parts, [&](TypeIndex part) { return pass(part, count, at, depth); });
  }
  std::uint64_t count = 0;
  std::uint32_t number = 0;
  std::uint8_t flag = 0;
  switch (type.form) {
    case Form::sequence:
      return read_number(count, at) && pass(type.parts[0], count, at, depth);
    case Form::optional:
      return read_number(flag, at) && pass(type.parts[0], flag == 0 ? 1 : 0, at, depth);
    case Form::unique_pointer:
      return read_number(flag, at) && pass(type.parts[0], flag == 0 ? 0 : 1, at, depth);
    case Form::shared_pointer:
      return read_number(number, at) && pass(type.parts[0], number >> 31U, at, depth);
    case Form::variant:
      return read_number(number, at) && number < type.parts.size() && pass(type.parts[number], 1, at, depth);
    default:
      return false;
  }
}

}  // namespace troupe::codec_internal
