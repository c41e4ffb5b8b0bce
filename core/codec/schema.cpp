#include "core/codec/schema.h"

#include <fmt/core.h>

#include <algorithm>
#include <mutex>

#include "core/codec/schema_format.h"

namespace troupe::codec_internal {
namespace {

constexpr std::uint8_t kSchemaVersion = 1;

struct Skippers {
  static Skippers& get() {
    static auto* const all = new Skippers;  // Threads may outlive main.
    return *all;
  }
  std::mutex mutex;
  std::map<std::string, Skipper> by_name;
};

void skip_custom(const LayoutType& type, InArchive& from) {
  Skippers& all = Skippers::get();
  std::unique_lock lock(all.mutex);
  auto found = all.by_name.find(type.names.name);
  Skipper skipper = found != all.by_name.end() ? found->second : nullptr;
  lock.unlock();
  if (skipper == nullptr) {
    throw DecodeError(fmt::format(
        "a value of {} cannot be skipped, because it has custom serialization, and no method of a shared "
        "class of this program uses that type",
        type.names.name));
  }
  skipper(from);
}

void skip_values(const Layout& layout, TypeIndex index, std::uint64_t count, InArchive& from) {
  std::optional<std::uint64_t> size = layout.fixed_sizes[index];
  if (size == 0) return;
  if (count > from.remaining() / size.value_or(1)) throw DecodeError("a message is shorter than its values");
  if (size) return from.reader().skip(count * *size);
  for (; count > 0; --count) skip_value(layout, index, from);
}

// Returns nothing if the default value cannot be stored, for example because it refers to an object.
std::optional<std::vector<std::string>> split_into_fields(const Layout& layout, TypeIndex index,
                                                          void (*write_default)(Writer&)) {
  std::vector<std::string> fields;
  try {
    Writer whole;
    write_default(whole);
    Reader reader(whole.bytes());
    InArchive archive(reader);
    for (TypeIndex part : layout.types[index].parts) {
      const std::byte* begin = reader.position();
      skip_value(layout, part, archive);
      fields.emplace_back(reinterpret_cast<const char*>(begin), reader.position() - begin);
    }
  } catch (const std::exception&) {
    return std::nullopt;
  }
  return fields;
}

}  // namespace

void register_skipper(const std::string& name, Skipper skipper) {
  std::lock_guard lock(Skippers::get().mutex);
  Skippers::get().by_name.try_emplace(name, skipper);
}

void SchemaBuilder::add_skipper(Shape shape, Skipper skipper) {
  TypeFacts facts;
  shape(facts);
  register_skipper(facts.names.name, skipper);
}

std::string SchemaBuilder::finish(Shape root, const member_names::Types& names) const {
  TypeTable table;
  TypeIndex root_index = table.add(root);
  std::vector<LayoutType> types = table.types();
  for (LayoutType& type : types) {
    for (const auto& [offset, named] : names)
      if (named.is_enum && type.form == Form::enumeration && named.name == type.names.name)
        type.names = named;
  }
  std::string text = format_layout(0, types, {root_index}, {});
  Layout layout = parse_layout(text, 0);
  std::map<TypeIndex, std::vector<std::string>> defaults;
  for (auto [shape, write_default] : defaults_) {
    TypeIndex index = table.add(shape);
    if (auto fields = split_into_fields(layout, index, write_default)) defaults[index] = std::move(*fields);
  }
  Writer to;
  write(to, kSchemaVersion);
  write(to, text);
  write(to, defaults);
  return {reinterpret_cast<const char*>(to.bytes().data()), to.size()};
}

Schema parse_schema(std::string_view text) {
  Reader from(std::as_bytes(std::span(text)));
  std::uint8_t version = 0;
  read(from, version);
  if (version != kSchemaVersion) {
    throw DecodeError(fmt::format("the description of a type has version {}, but this build reads version {}",
                                  version, kSchemaVersion));
  }
  std::string layout;
  read(from, layout);
  Schema schema{parse_layout(layout, 0), {}};
  read(from, schema.defaults);
  auto fits = [&](const auto& entry) {
    const std::vector<LayoutType>& types = schema.layout.types;
    return entry.first < types.size() && entry.second.size() == types[entry.first].parts.size();
  };
  if (schema.layout.roots.size() != 1 || !std::ranges::all_of(schema.defaults, fits))
    throw DecodeError("the description of a type is corrupt");
  return schema;
}

std::uint64_t read_prefix(const LayoutType& type, InArchive& from) {
  std::uint64_t count = 0;
  std::uint32_t number = 0;
  bool flag = false;
  if (type.form == Form::sequence) {
    from.number(count);
    return count;
  }
  if (type.form == Form::optional || type.form == Form::unique_pointer) {
    from.number(flag);
    return flag == (type.form == Form::unique_pointer) ? 1 : 0;
  }
  from.number(number);
  if (type.form == Form::shared_pointer) return number >> 31U;
  if (number >= type.parts.size()) throw DecodeError("a message contains an invalid index of a variant");
  return number;
}

void skip_value(const Layout& layout, TypeIndex index, InArchive& from) {
  if (layout.fixed_sizes[index]) return skip_values(layout, index, 1, from);
  expect_stack();
  const LayoutType& type = layout.types[index];
  if (type.form == Form::custom) return skip_custom(type, from);
  if (type.form == Form::array) return skip_values(layout, type.parts[0], type.size, from);
  if (is_product(type)) {
    for (TypeIndex part : type.parts) skip_value(layout, part, from);
    return;
  }
  std::uint64_t prefix = read_prefix(type, from);
  if (type.form == Form::variant)
    skip_value(layout, type.parts[prefix], from);
  else
    skip_values(layout, type.parts[0], prefix, from);
}

}  // namespace troupe::codec_internal
