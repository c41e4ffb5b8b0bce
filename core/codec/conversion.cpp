#include "core/codec/conversion.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <mutex>
#include <set>
#include <tuple>

#include "core/base/throws_error.h"
#include "core/codec/archive.h"
#include "core/codec/field_pairs.h"
#include "core/codec/schema_format.h"

namespace troupe {
namespace codec_internal {
namespace {

// cereal writes the version of such a type only with its first value, so no value may appear or disappear.
const LayoutType* find_versioned_part(const Layout& layout, TypeIndex index, std::set<TypeIndex>& visited) {
  const LayoutType& type = layout.types[index];
  if (type.form == Form::custom && type.size != 0) return &type;
  if (!visited.insert(index).second) return nullptr;
  for (TypeIndex part : type.parts)
    if (const LayoutType* found = find_versioned_part(layout, part, visited)) return found;
  return nullptr;
}

class PlannedConversion final : public ValueConversion {
 public:
  PlannedConversion(const std::string& from, const std::string& to, Subject subject)
      : from_(parse_schema(from)), to_(parse_schema(to)), subject_(std::move(subject)) {
    root_ = &plan(from_.layout.roots[0], to_.layout.roots[0]);
    mark_changed_steps();
  }

  Result<std::vector<std::byte>> convert(std::span<const std::byte> value, bool may_drop,
                                         const Attachments* attachments) const override {
    Reader reader(value, attachments);
    std::vector<std::byte> converted;
    converted.reserve(value.size());
    auto run_alone = [&](const Step& step) {
      InArchive archive(reader);
      run(step, archive, converted, may_drop);
    };
    try {
      if (subject_.is_parameter_list) {
        for (const Part& parameter : root_->parts)
          if (parameter.step != nullptr) run_alone(*parameter.step);
      } else {
        run_alone(*root_);
      }
    } catch (...) {
      return Error(ErrorKind::mismatch, exception_text());
    }
    converted.insert(converted.end(), reader.position(), reader.position() + reader.remaining());
    return converted;
  }

 private:
  struct Step;
  struct Part {
    FieldPair index;
    const Step* step = nullptr;  // It is null if only one side has this part.
  };
  struct Step {
    TypeIndex from = 0, to = 0;
    bool changes = false;
    std::vector<Part> parts = {};
  };
  using Bytes = std::vector<std::byte>;

  const LayoutType& source(const Step& step) const { return from_.layout.types[step.from]; }
  const LayoutType& target(const Step& step) const { return to_.layout.types[step.to]; }

  const Step& plan(TypeIndex from, TypeIndex to) {
    expect_stack();
    auto [known, is_new] = steps_.try_emplace({from, to}, Step{from, to});
    Step& step = known->second;
    if (!is_new) return step;
    for (FieldPair index : pair_parts(step)) {
      Part part{index};
      if (index.from && index.to)
        part.step = &plan(source(step).parts[*index.from], target(step).parts[*index.to]);
      else if (source(step).form != Form::variant)
        check_lone_field(step, index);
      step.parts.push_back(part);
    }
    return step;
  }

  std::vector<FieldPair> pair_parts(const Step& step) const {
    const LayoutType &before = source(step), &after = target(step);
    if (before.form == Form::structure && after.form == Form::structure)
      return pair_fields(before, after, {subject_.from, subject_.to});
    bool has_fixed_name = before.form == Form::custom || before.form == Form::duration;
    if (before.form != after.form || (before.size != after.size && before.form != Form::sequence) ||
        (before.parts.size() != after.parts.size() && before.form != Form::variant) ||
        (has_fixed_name && before.names.name != after.names.name)) {
      throw DecodeError(fmt::format("{} in {} corresponds to {} in {}",
                                    type_text(from_.layout.types, step.from), subject_.from,
                                    type_text(to_.layout.types, step.to), subject_.to));
    }
    std::string conflict =
        member_names::find_conflict({{0, before.names}}, {{0, after.names}}, subject_.from, subject_.to);
    if (!conflict.empty()) throw DecodeError(conflict);
    std::vector<FieldPair> pairs;
    for (std::size_t i = 0; i < before.parts.size() && before.form != Form::custom; ++i)
      pairs.push_back({i, i < after.parts.size() ? std::optional(i) : std::nullopt});
    return pairs;
  }

  void check_lone_field(const Step& step, FieldPair index) const {
    const Schema& schema = index.to ? to_ : from_;
    const LayoutType& type = index.to ? target(step) : source(step);
    std::size_t field = index.to.value_or(index.from.value_or(0));
    std::string problem;
    std::set<TypeIndex> visited;
    if (const LayoutType* versioned = find_versioned_part(schema.layout, type.parts[field], visited))
      problem = fmt::format("its type {} has versioned serialization", versioned->names.name);
    else if (index.to && !to_.defaults.contains(step.to))
      problem = "its struct has no default value";
    if (problem.empty()) return;
    throw DecodeError(fmt::format("only {} has the field {} of {}, and {}",
                                  index.to ? subject_.to : subject_.from, field_name(type, field),
                                  type.names.name, problem));
  }

  // Types may be recursive, so this repeats until no further step is affected.
  void mark_changed_steps() {
    auto changes = [](const Part& part) { return part.step == nullptr || part.step->changes; };
    for (bool has_marked = true; std::exchange(has_marked, false);) {
      for (auto& [types, step] : steps_) {
        if (!step.changes && std::ranges::any_of(step.parts, changes)) has_marked = step.changes = true;
      }
    }
  }

  void run(const Step& step, InArchive& from, Bytes& to, bool may_drop) const {
    const LayoutType& type = source(step);
    const std::byte* begin = from.reader().position();
    std::uint64_t prefix = type.size;
    if (!step.changes)
      skip_value(from_.layout, step.from, from);
    else if (!is_product(type))
      prefix = read_prefix(type, from);
    to.insert(to.end(), begin, from.reader().position());
    if (!step.changes) return;
    expect_stack();
    if (type.form == Form::variant) return run_alternative(step, prefix, from, to, may_drop);
    if (is_product(type) && type.form != Form::array) return run_fields(step, from, to, may_drop, may_drop);
    constexpr std::uint64_t kMaxEmptyElements = 1 << 20;
    if (prefix > from.remaining() + kMaxEmptyElements)
      throw DecodeError("a message is shorter than its values");
    const Step& element = *step.parts[0].step;
    // Keys that differ only in a dropped field would merge.
    bool has_keys =
        type.form == Form::sequence && target(step).size == static_cast<std::uint64_t>(Keys::unique);
    bool is_entry = has_keys && source(element).form == Form::tuple && element.parts.size() == 2;
    for (; prefix > 0; --prefix) {
      if (is_entry)
        run_fields(element, from, to, false, may_drop);
      else
        run(element, from, to, may_drop && !has_keys);
    }
  }

  void run_alternative(const Step& step, std::uint64_t index, InArchive& from, Bytes& to,
                       bool may_drop) const {
    if (const Step* alternative = step.parts[index].step) return run(*alternative, from, to, may_drop);
    throw DecodeError(fmt::format("a variant holds a {}, which it cannot hold in {}",
                                  type_text(from_.layout.types, source(step).parts[index]), subject_.to));
  }

  void run_fields(const Step& step, InArchive& from, Bytes& to, bool may_drop_in_first, bool may_drop) const {
    for (const Part& part : step.parts) {
      if (part.step != nullptr) {
        run(*part.step, from, to, part.index.from == 0 ? may_drop_in_first : may_drop);
      } else if (part.index.to) {
        auto bytes = std::as_bytes(std::span(to_.defaults.at(step.to)[*part.index.to]));
        to.insert(to.end(), bytes.begin(), bytes.end());
      } else if (part.index.from) {
        drop_field(step, *part.index.from, from, may_drop);
      }
    }
  }

  void drop_field(const Step& step, std::size_t field, InArchive& from, bool may_drop) const {
    const std::byte* begin = from.reader().position();
    skip_value(from_.layout, source(step).parts[field], from);
    std::string_view value(reinterpret_cast<const char*>(begin), from.reader().position() - begin);
    auto defaults = from_.defaults.find(step.from);
    if (may_drop || (defaults != from_.defaults.end() && defaults->second[field] == value)) return;
    throw DecodeError(
        fmt::format("{} lacks the field {} of {}, and would lose its value, which is not the default",
                    subject_.to, field_name(source(step), field), source(step).names.name));
  }

  Schema from_, to_;
  Subject subject_;
  std::map<std::pair<TypeIndex, TypeIndex>, Step> steps_;
  const Step* root_ = nullptr;
};

}  // namespace
}  // namespace codec_internal

Result<const ValueConversion*> ValueConversion::between(const std::string& from, const std::string& to,
                                                        const Subject& subject) {
  using Planned = codec_internal::PlannedConversion;
  static std::mutex mutex;
  static auto* const known = new std::map<std::tuple<std::string, std::string, Subject>, Planned>;
  std::lock_guard lock(mutex);
  try {
    return &known->try_emplace({from, to, subject}, from, to, subject).first->second;
  } catch (...) {
    return Error(ErrorKind::mismatch, exception_text());
  }
}

}  // namespace troupe
