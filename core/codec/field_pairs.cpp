#include "core/codec/field_pairs.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "core/codec/buffer.h"

namespace troupe::codec_internal {
namespace {

std::optional<std::size_t> field_index(const LayoutType& type, const std::string& name) {
  for (const member_names::Member& member : type.names.members)
    if (member.name == name) return static_cast<std::size_t>(member.number);
  return std::nullopt;
}

// Returns the indexes of the fields that have kept their names, followed by the ends of both lists.
std::vector<std::pair<std::size_t, std::size_t>> find_namesakes(const LayoutType& from, const LayoutType& to,
                                                                Sides sides) {
  std::vector<std::pair<std::size_t, std::size_t>> kept;
  for (std::size_t i = 0; i < from.parts.size(); ++i) {
    std::optional<std::size_t> index = field_index(to, field_name(from, i));
    if (!index || *index >= to.parts.size()) continue;
    if (!kept.empty() && *index <= kept.back().second) {
      throw DecodeError(fmt::format(
          "field {} of {} follows field {} in {}, but precedes it in {}; restore their order",
          field_name(from, i), to.names.name, field_name(from, kept.back().first), sides.from, sides.to));
    }
    kept.emplace_back(i, *index);
  }
  kept.emplace_back(from.parts.size(), to.parts.size());
  return kept;
}

}  // namespace

std::string field_name(const LayoutType& type, std::size_t index) {
  for (const member_names::Member& member : type.names.members)
    if (static_cast<std::size_t>(member.number) == index) return member.name;
  return std::to_string(index + 1);
}

// Between two namesakes, the other fields are all added, all removed or all renamed, because a mixture cannot
// be told apart. Without names, fields can be added or removed only at the end.
std::vector<FieldPair> pair_fields(const LayoutType& from, const LayoutType& to, Sides sides) {
  bool has_names =
      from.names.members.size() == from.parts.size() && to.names.members.size() == to.parts.size();
  std::vector<FieldPair> pairs;
  std::size_t from_at = 0, to_at = 0;
  for (auto [from_end, to_end] : find_namesakes(from, to, sides)) {
    std::size_t lost = from_end - from_at, found = to_end - to_at;
    if (has_names && lost != found && std::min(lost, found) > 0) {
      throw DecodeError(fmt::format(
          "{} has the field {} of {}, which {} {}", sides.from, field_name(from, from_at), to.names.name,
          sides.to,
          lost < found ? "has replaced with several fields; rename and add fields in separate upgrades"
                       : "lacks; restore the field, or rename and remove fields in separate upgrades"));
    }
    while (from_at < from_end && to_at < to_end) pairs.push_back({from_at++, to_at++});
    while (from_at < from_end) pairs.push_back({from_at++, std::nullopt});
    while (to_at < to_end) pairs.push_back({std::nullopt, to_at++});
    if (from_at < from.parts.size()) pairs.push_back({from_at++, to_at++});
  }
  return pairs;
}

}  // namespace troupe::codec_internal
