#include "core/codec/layout_matcher.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>

namespace troupe::codec_internal {
namespace {

constexpr std::size_t kMaxOpenFields = 512;

// Returns the field's number if the compiler has not revealed its name.
std::string field_name(const LayoutType& type, std::size_t index) {
  for (const member_names::Member& member : type.names.members)
    if (static_cast<std::size_t>(member.number) == index) return member.name;
  return std::to_string(index + 1);
}

std::optional<std::size_t> field_index(const LayoutType& type, const std::string& name) {
  for (const member_names::Member& member : type.names.members)
    if (member.name == name) return static_cast<std::size_t>(member.number);
  return std::nullopt;
}

// Whether the first part of the type, or the first part of that, and so on, is a struct with this name.
bool begins_with_struct(const std::vector<LayoutType>& types, TypeIndex index, const std::string& name) {
  if (types[index].names.name == name) return false;
  while (is_product(types[index]) && !types[index].parts.empty()) {
    index = types[index].parts[0];
    if (types[index].form == Form::structure && types[index].names.name == name) return true;
  }
  return false;
}

bool can_be_count(const LayoutType& type) {
  return (type.form == Form::unsigned_integer || type.form == Form::signed_integer) &&
         type.size == sizeof(std::uint64_t);
}

}  // namespace

LayoutMatcher::Match LayoutMatcher::match(SavedValues& values, Shape shape, std::uint64_t offset) {
  offset_ = offset;
  used_count_ = false;
  if (!take(values, own_.add(shape))) return Match::into_raw_bytes;
  return used_count_ ? Match::by_count : Match::by_type;
}

const char* LayoutMatcher::new_fields(Shape in_archive) {
  if (!new_fields_.contains(in_archive)) {
    TypeIndex wanted = own_.add(in_archive);
    std::vector<TypeIndex> namesakes;
    for (TypeIndex index = 0; index < saved_.types.size(); ++index) {
      const LayoutType& type = saved_.types[index];
      if (type.form == Form::structure && type.names.name == own(wanted).names.name)
        namesakes.push_back(index);
    }
    if (namesakes.size() == 1) match_counterparts(namesakes[0], wanted);
  }
  const Flags& flags = new_fields_[in_archive];
  return flags.empty() ? nullptr : flags.data();
}

std::string LayoutMatcher::text_of(Shape shape) {
  TypeIndex index = own_.add(shape);
  return type_text(own_.types(), index);
}

bool LayoutMatcher::take(SavedValues& values, TypeIndex wanted) {
  const LayoutType& type = own(wanted);
  while (true) {
    std::optional<TypeIndex> saved = values.peek();
    if (saved == SavedValues::kRaw) return false;
    if (saved && are_counterparts(*saved, wanted)) {
      match_counterparts(*saved, wanted);
      values.pop();
      return true;
    }
    if (saved && must_enter(*saved, wanted)) {
      if (saved_.fixed_sizes[*saved] == 0)
        values.skip_empty();
      else
        values.enter_product();
      continue;
    }
    if (is_product(type)) return take_parts(values, wanted);
    if (saved) return take_leaf(values, *saved, wanted);
    throw DecodeError(
        fmt::format("the snapshot has no value for the {} in {}", type_text(own_.types(), wanted), place()));
  }
}

// Whether the two types stand for each other. Otherwise, one of them may be a part of the other.
bool LayoutMatcher::are_counterparts(TypeIndex saved, TypeIndex wanted) const {
  const LayoutType& before = saved_.types[saved];
  const LayoutType& now = own(wanted);
  if (before.form != now.form || is_number(now) || now.form == Form::tuple) return false;
  if (now.form == Form::array) return before.size == now.size;
  return now.form != Form::structure || (!begins_with_struct(saved_.types, saved, now.names.name) &&
                                         !begins_with_struct(own_.types(), wanted, before.names.name));
}

// Of two products, the one that may contain the other is taken apart first.
bool LayoutMatcher::must_enter(TypeIndex saved, TypeIndex wanted) const {
  const LayoutType& before = saved_.types[saved];
  const LayoutType& now = own(wanted);
  if (!is_product(before) || now.form == Form::tuple || now.form == Form::array) return false;
  if (!is_product(now) || before.form == Form::tuple || before.form == Form::array) return true;
  return before.form == Form::structure &&
         (now.form != Form::structure || begins_with_struct(saved_.types, saved, now.names.name));
}

bool LayoutMatcher::take_parts(SavedValues& values, TypeIndex wanted) {
  const LayoutType& type = own(wanted);
  bool is_struct = type.form == Form::structure;
  if (is_struct) set_new_fields(wanted, {});
  std::uint64_t count = type.form == Form::array ? type.size : type.parts.size();
  for (std::uint64_t i = 0; i < count; ++i) {
    if (is_struct) open_fields_.emplace_back(wanted, i);
    bool is_known = take(values, type.parts[type.form == Form::array ? 0 : i]);
    if (is_struct) open_fields_.pop_back();
    if (!is_known) return false;
  }
  return true;
}

bool LayoutMatcher::take_leaf(SavedValues& values, TypeIndex saved, TypeIndex wanted) {
  const LayoutType& before = saved_.types[saved];
  const LayoutType& now = own(wanted);
  if (is_number(now) && before.form == now.form && before.size == now.size) {
    values.pop();
    return true;
  }
  // A container is equivalent to its size followed by its elements.
  used_count_ = true;
  if (before.form == Form::sequence && can_be_count(now) && values.enter_sequence()) return true;
  std::optional<std::uint64_t> count =
      now.form == Form::sequence && can_be_count(before) ? values.count_here() : std::nullopt;
  if (!count) refuse(saved, wanted);
  values.pop();
  for (std::uint64_t i = 0; i < *count; ++i)
    if (!take(values, now.parts[0])) return false;
  return true;
}

void LayoutMatcher::match_whole(TypeIndex saved, TypeIndex wanted) {
  SavedValues value(saved_, saved);
  take(value, wanted);
  if (value.skip_empty()) refuse(saved, wanted);
}

void LayoutMatcher::match_counterparts(TypeIndex saved, TypeIndex wanted) {
  if (!matched_.emplace(saved, wanted).second) return;
  const LayoutType& before = saved_.types[saved];
  const LayoutType& now = own(wanted);
  if (before.names.name != now.names.name) {
    // A struct or an enum may have been renamed, unless the snapshot has another type with the new name.
    bool can_be_renamed = now.form == Form::structure || now.form == Form::enumeration;
    auto has_new_name = [&](const LayoutType& type) { return type.names.name == now.names.name; };
    if (!can_be_renamed || std::ranges::any_of(saved_.types, has_new_name)) refuse(saved, wanted);
  }
  if (now.form == Form::structure) return match_fields(saved, wanted);
  if (now.form == Form::sequence && now.size > before.size) {
    throw DecodeError(
        fmt::format("{} is a set or a map in this build, which could drop or reorder the elements of the "
                    "saved container; "
                    "load the saved type and convert it",
                    place()));
  }
  // A variant may have gained alternatives at its end.
  if ((before.size != now.size && now.form != Form::sequence) || before.parts.size() > now.parts.size())
    refuse(saved, wanted);
  std::string conflict =
      member_names::find_conflict({{0, before.names}}, {{0, now.names}}, "the snapshot", "this build");
  if (!conflict.empty()) throw DecodeError(fmt::format("{}, for {}", conflict, place()));
  for (std::size_t i = 0; i < before.parts.size(); ++i) match_whole(before.parts[i], now.parts[i]);
}

void LayoutMatcher::match_fields(TypeIndex saved, TypeIndex wanted) {
  if (open_fields_.size() > kMaxOpenFields) throw_corrupt_layout();
  const LayoutType& before = saved_.types[saved];
  const LayoutType& now = own(wanted);
  Flags is_new = find_new_fields(before, now);
  set_new_fields(wanted, now.parts.size() > before.parts.size() ? is_new : Flags());
  auto saved_part = before.parts.begin();
  for (std::size_t i = 0; i < now.parts.size(); ++i) {
    if (is_new[i] != 0) continue;
    open_fields_.emplace_back(wanted, i);
    match_whole(*saved_part++, now.parts[i]);
    open_fields_.pop_back();
  }
}

// The fields that have kept their names must keep their order. Between two of them, the other fields are
// either all new or all renamed, because a mixture cannot be told apart.
LayoutMatcher::Flags LayoutMatcher::find_new_fields(const LayoutType& saved, const LayoutType& wanted) const {
  const std::string& name = wanted.names.name;
  std::vector<std::pair<std::size_t, std::size_t>> kept;
  for (std::size_t i = 0; i < saved.parts.size(); ++i) {
    std::optional<std::size_t> now = field_index(wanted, field_name(saved, i));
    if (!now) continue;
    if (!kept.empty() && *now <= kept.back().second) {
      throw DecodeError(
          fmt::format("field {} of {} follows field {} in the snapshot, but precedes it in this build; "
                      "restore their order",
                      field_name(saved, i), name, field_name(saved, kept.back().first)));
    }
    kept.emplace_back(i, *now);
  }
  kept.emplace_back(saved.parts.size(), wanted.parts.size());

  bool has_names =
      saved.names.members.size() == saved.parts.size() && wanted.names.members.size() == wanted.parts.size();
  Flags is_new(wanted.parts.size(), 0);
  std::size_t saved_at = 0, wanted_at = 0;
  for (auto [saved_end, wanted_end] : kept) {
    std::size_t lost = saved_end - saved_at, found = wanted_end - wanted_at;
    if (lost > found) {
      throw DecodeError(
          fmt::format("the snapshot has the field {} of {}, which this build lacks; restore the field",
                      field_name(saved, saved_at), name));
    }
    if (lost > 0 && lost < found && has_names) {
      throw DecodeError(fmt::format(
          "the snapshot has the field {} of {}, which this build has replaced with several fields; "
          "rename and add fields in separate upgrades",
          field_name(saved, saved_at), name));
    }
    for (std::size_t i = wanted_at + lost; i < wanted_end; ++i) is_new[i] = 1;
    saved_at = saved_end + 1;
    wanted_at = wanted_end + 1;
  }
  return is_new;
}

// The archive knows only the type of a struct, so all its values must lack the same fields.
void LayoutMatcher::set_new_fields(TypeIndex wanted, const Flags& flags) {
  const TypeTable::Struct& facts = own_.struct_at(wanted);
  const std::string& name = own(wanted).names.name;
  if (!flags.empty() && !facts.has_defaults)
    throw DecodeError(
        fmt::format("{} has more fields than in the snapshot, but no default constructor; add one", name));
  if (new_fields_.emplace(facts.in_archive, flags).first->second != flags) {
    throw DecodeError(fmt::format(
        "{} is loaded from saved types with different fields, the second in {}; load each of them "
        "as a struct of its own",
        name, place()));
  }
}

void LayoutMatcher::refuse(TypeIndex saved, TypeIndex wanted) const {
  throw DecodeError(
      fmt::format("{} has {} in the snapshot, but {} in this build; load the saved type and convert it",
                  place(), type_text(saved_.types, saved), type_text(own_.types(), wanted)));
}

std::string LayoutMatcher::place() const {
  if (open_fields_.empty()) return fmt::format("the value at byte {}", offset_);
  const LayoutType& type = own(open_fields_.back().first);
  return fmt::format("field {} of {}", field_name(type, open_fields_.back().second), type.names.name);
}

}  // namespace troupe::codec_internal
