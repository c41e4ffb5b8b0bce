// The header and the trailer of a constructor's stored arguments (troupe/detail/table_of.h).
#include <fmt/core.h>

#include "core/base/log.h"
#include "core/codec/conversion.h"
#include "runtime/call/actor_cell.h"
#include "troupe/detail/table_of.h"

namespace troupe::detail {
namespace {

constexpr const char* kWriter = "the build that spawned the actor";
constexpr const char* kReader = "this one";

[[noreturn]] void no_such_constructor(const char* class_name, const std::string& what) {
  throw DecodeError(fmt::format("{} has no constructor that takes {}", class_name, what));
}

[[noreturn]] void cannot_read_arguments(const std::string& why) {
  throw DecodeError(
      fmt::format("its stored arguments cannot be read: {}; TakeOverOptions::replace_arguments() "
                  "gives it those of this program",
                  why));
}

}  // namespace

std::string begin_shared_arguments(Writer& args, const MethodSignature& constructor) {
  std::string trailer;
  if (!constructor.takes_names.empty() || !constructor.takes_schema.empty())
    trailer = member_names::encode_lists({&constructor.takes_names}) + constructor.takes_schema;
  if (trailer.size() >= kByStructure) {
    log(Level::warning,
        fmt::format(
            "the description of a constructor's parameters takes {} bytes and the limit is {}, so later "
            "builds can neither check the order of their fields nor add fields",
            trailer.size(), kByStructure - 1));
    trailer.clear();
  }
  encode(args, static_cast<std::uint16_t>(kByStructure | trailer.size()));
  encode(args, constructor.takes);
  return trailer;
}

std::uint16_t choose_constructor(Reader& args, const char* class_name, std::size_t count,
                                 std::span<const MethodSignature* const> shared_constructors,
                                 std::vector<std::byte>& converted) {
  std::uint16_t number = 0;
  decode(args, number);
  if ((number & kByStructure) == 0) {
    if (number >= count) no_such_constructor(class_name, "the arguments that it was spawned with");
    return number;
  }
  std::string structure;
  decode(args, structure);
  std::string trailer(number - kByStructure, '\0');
  args.read_back(trailer.data(), trailer.size());
  std::string_view schema;
  std::vector<member_names::Types> names;
  if (!trailer.empty()) names = member_names::decode_lists(trailer, &schema);

  for (std::size_t index = 0; index < shared_constructors.size(); ++index) {
    const MethodSignature& constructor = *shared_constructors[index];
    if (constructor.takes != structure) continue;
    for (const member_names::Types& stored : names) {
      std::string conflict = member_names::find_conflict(stored, constructor.takes_names, kWriter, kReader);
      if (!conflict.empty()) cannot_read_arguments(conflict);
    }
    return static_cast<std::uint16_t>(index);
  }
  for (std::size_t index = 0; index < shared_constructors.size() && !schema.empty(); ++index) {
    const std::string& wanted = shared_constructors[index]->takes_schema;
    if (wanted.empty()) continue;
    auto conversion = ValueConversion::between(std::string(schema), wanted, {true, kWriter, kReader});
    if (!conversion) continue;
    const ActorCell* cell = current().cell;
    auto values = (*conversion)
                      ->convert({args.position(), args.remaining()}, cell == nullptr || cell->may_drop_fields,
                                args.attachments());
    if (!values) cannot_read_arguments(values.error().message);
    converted = std::move(*values);
    args = Reader(converted, args.attachments());
    return static_cast<std::uint16_t>(index);
  }
  no_such_constructor(class_name,
                      fmt::format("({}); TakeOverOptions::replace_arguments() gives it the arguments "
                                  "of this program",
                                  structure));
}

}  // namespace troupe::detail
