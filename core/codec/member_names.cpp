#include "core/codec/member_names.h"

#include <fmt/core.h>

#include <algorithm>
#include <cctype>
#include <span>

#include "core/codec/archive.h"

namespace troupe {

// "const char* troupe::member_names::spelling_of() [with T = troupe::Tensor]"
std::string type_in(const char* function) {
  std::string_view text = function;
  auto from = text.find("T = "), to = text.rfind(']');
  if (from == text.npos || to == text.npos || to < from) return function;
  return std::string(text.substr(from + 4, to - from - 4));
}

}  // namespace troupe

namespace troupe::member_names {
namespace {

constexpr std::uint8_t kListsVersion = 1;

bool is_identifier_byte(char byte) {
  auto value = static_cast<unsigned char>(byte);
  return std::isalnum(value) != 0 || byte == '_' || byte == '$' || value >= 0x80;
}

// The identifier at the end of a qualified name. Returns nothing for a number, as in "(Color)7".
std::string_view last_identifier(std::string_view text) {
  std::size_t begin = text.size();
  while (begin > 0 && is_identifier_byte(text[begin - 1])) --begin;
  text.remove_prefix(begin);
  bool is_number = !text.empty() && std::isdigit(static_cast<unsigned char>(text.front())) != 0;
  return is_number ? std::string_view() : text;
}

// Splits "… Values = {a, b<c, d>::e}]" at the commas between the values. Clang writes <> instead of {}.
std::vector<std::string_view> values_in(std::string_view spelling) {
  constexpr std::string_view kMark = "Values = ";
  std::size_t mark = spelling.find(kMark);
  if (mark == std::string_view::npos) return {};
  std::vector<std::string_view> values;
  std::size_t begin = mark + kMark.size() + 1;
  int depth = 0;
  for (std::size_t at = begin; at < spelling.size() && depth >= 0; ++at) {
    char byte = spelling[at];
    if (byte == '<' || byte == '(' || byte == '{') ++depth;
    if (byte == '>' || byte == ')' || byte == '}') --depth;
    if (depth < 0 || (depth == 0 && byte == ',')) {
      values.push_back(spelling.substr(begin, at - begin));
      begin = at + 1;
    }
  }
  return values;
}

std::string describe_move(const Type& type, const Member& first, const Member& second,
                          std::string_view first_side, std::string_view second_side) {
  if (type.is_enum) {
    return fmt::format("the enumerator {} of {} is {} in {} and {} in {}", first.name, type.name,
                       first.number, first_side, second.number, second_side);
  }
  return fmt::format("{} is field {} of {} in {} and field {} in {}", first.name, first.number + 1, type.name,
                     first_side, second.number + 1, second_side);
}

}  // namespace

void add_field(Type& to, std::int32_t index, std::string_view spelling) {
  std::size_t end = spelling.find_last_not_of(")}>]");
  std::string_view name = last_identifier(spelling.substr(0, end + 1));
  if (!name.empty()) to.members.push_back({std::string(name), index});
}

void add_enumerators(Type& to, std::int32_t first_value, std::string_view spelling) {
  std::int32_t value = first_value;
  for (std::string_view text : values_in(spelling)) {
    std::string_view name = last_identifier(text);
    if (!name.empty()) to.members.push_back({std::string(name), value});
    ++value;
  }
}

std::string find_conflict(const Types& first, const Types& second, std::string_view first_side,
                          std::string_view second_side) {
  for (const auto& [offset, type] : first) {
    auto other = second.find(offset);
    if (other == second.end()) continue;
    const std::vector<Member>& theirs = other->second.members;
    for (const Member& member : type.members) {
      if (std::find(theirs.begin(), theirs.end(), member) != theirs.end()) continue;
      auto moved = std::find_if(theirs.begin(), theirs.end(),
                                [&](const Member& candidate) { return candidate.name == member.name; });
      if (moved != theirs.end()) return describe_move(type, member, *moved, first_side, second_side);
    }
  }
  return {};
}

std::string encode_lists(const std::vector<const Types*>& lists) {
  std::vector<Type> distinct;
  std::vector<std::map<std::uint32_t, std::uint32_t>> indexes;
  for (const Types* list : lists) {
    auto& index = indexes.emplace_back();
    for (const auto& [offset, type] : *list) {
      auto known = std::find(distinct.begin(), distinct.end(), type);
      if (known == distinct.end()) known = distinct.insert(known, type);
      index[offset] = static_cast<std::uint32_t>(known - distinct.begin());
    }
  }
  Writer to;
  encode(to, kListsVersion);
  encode(to, distinct);
  encode(to, indexes);
  return {reinterpret_cast<const char*>(to.bytes().data()), to.size()};
}

std::vector<Types> decode_lists(std::string_view bytes, std::string_view* rest) {
  Reader from(std::as_bytes(std::span(bytes)));
  std::uint8_t version = 0;
  decode(from, version);
  if (version != kListsVersion) return {};
  std::vector<Type> distinct;
  std::vector<std::map<std::uint32_t, std::uint32_t>> indexes;
  decode(from, distinct);
  decode(from, indexes);
  if (rest != nullptr) *rest = bytes.substr(bytes.size() - from.remaining());
  std::vector<Types> lists;
  for (const auto& index : indexes) {
    Types& list = lists.emplace_back();
    for (auto [offset, type] : index) {
      if (type >= distinct.size()) throw DecodeError("a list of member names is corrupt");
      list[offset] = distinct[type];
    }
  }
  return lists;
}

}  // namespace troupe::member_names
