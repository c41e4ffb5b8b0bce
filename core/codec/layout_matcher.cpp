#include "core/codec/layout_matcher.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>

#include "core/codec/field_pairs.h"
#include "core/codec/layout_hooks.h"

namespace troupe::codec_internal {
namespace {

constexpr std::size_t kMaxOpenFields = 512;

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
  if (!changes_.contains(in_archive)) {
    TypeIndex wanted = own_.add(in_archive);
    std::vector<TypeIndex> namesakes;
    for (TypeIndex index = 0; index < saved_.types.size(); ++index) {
      const LayoutType& type = saved_.types[index];
      if (type.form == Form::structure && type.names.name == own(wanted).names.name)
        namesakes.push_back(index);
    }
    if (namesakes.size() == 1) match_counterparts(namesakes[0], wanted);
  }
  const std::vector<char>& flags = changes_[in_archive].flags;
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
  if (is_struct) set_changes(wanted, {});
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
  std::vector<FieldPair> pairs = pair_fields(before, now, {"the snapshot", "this build"});
  FieldChanges changes{std::vector<char>(now.parts.size() + 1), {}};
  std::size_t next = 0;
  for (auto [from, to] : pairs) {
    if (!from) changes.flags[next] |= LayoutChecker::kIsNew;
    if (from && !to) {
      drop_field(before, *from, now);
      changes.flags[next] |= LayoutChecker::kFollowsDropped;
      changes.dropped[next].push_back(before.parts[*from]);
    }
    if (to) next = *to + 1;
  }
  bool has_changes = std::ranges::any_of(changes.flags, [](char flags) { return flags != 0; });
  set_changes(wanted, has_changes ? changes : FieldChanges());
  for (auto [from, to] : pairs) {
    if (!from || !to) continue;
    open_fields_.emplace_back(wanted, *to);
    match_whole(before.parts[*from], now.parts[*to]);
    open_fields_.pop_back();
  }
}

// The archives do not visit a struct without fields, so they could not skip the saved ones.
void LayoutMatcher::drop_field(const LayoutType& saved, std::size_t field, const LayoutType& wanted) {
  dropped_field_ = fmt::format("the field {} of {}", field_name(saved, field), wanted.names.name);
  if (may_drop_ && !wanted.parts.empty()) return;
  throw DecodeError(fmt::format("the snapshot has {}, which this build lacks; restore the field{}",
                                dropped_field_,
                                wanted.parts.empty() ? "" : ", or drop it with discard_unread_state()"));
}

// The archive knows only the type of a struct, so all its values must lack the same fields.
void LayoutMatcher::set_changes(TypeIndex wanted, const FieldChanges& changes) {
  const TypeTable::Struct& facts = own_.struct_at(wanted);
  const std::string& name = own(wanted).names.name;
  if (!changes.flags.empty() && !facts.has_defaults)
    throw DecodeError(
        fmt::format("{} has other fields than in the snapshot, but no default constructor; add one", name));
  if (changes_.emplace(facts.in_archive, changes).first->second != changes) {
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
