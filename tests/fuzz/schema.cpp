// The schema and a value that another build sends. The first byte selects this build's type and the
// direction, the next two are the length of the schema, and the value follows the schema.
#include "core/codec/schema.h"

#include "core/codec/conversion.h"
#include "core/codec/structure.h"
#include "tests/fuzz/target.h"

namespace troupe::fuzz::schema_target {
namespace {

enum class Kind : std::uint8_t { leaf, branch };
struct Item {
  Kind kind = Kind::branch;
  std::map<std::string, std::optional<int>> labels = {{"a", 1}, {"b", std::nullopt}};
  std::variant<int, std::array<short, 2>> value;
  std::vector<Item> children;
  std::shared_ptr<long> shared;
};
struct GrownItem {
  Kind kind = Kind::branch;
  std::string note = "none";
  std::map<std::string, std::optional<int>> labels;
  std::variant<int, std::array<short, 2>, bool> value;
  std::vector<GrownItem> children;
  std::shared_ptr<long> shared;
};

template <class T>
const std::string& own_schema() {
  static const std::string schema =
      codec_internal::schema_of<std::tuple<T, int>>(Structure::names_of<T, int>());
  return schema;
}

template <class T>
Input seed(char first) {
  T item;
  item.children.emplace_back().shared = std::make_shared<long>(5);
  Writer value;
  encode(value, item);
  encode(value, 7);
  const std::string& schema = own_schema<T>();
  std::string head{first, static_cast<char>(schema.size()), static_cast<char>(schema.size() >> 8U)};
  return input_of(
      head.append(schema).append(reinterpret_cast<const char*>(value.bytes().data()), value.size()));
}

}  // namespace

void run(std::span<const std::uint8_t> input) {
  Script script(input);
  std::uint8_t choice = script.byte();
  const std::string& own = (choice & 1U) != 0 ? own_schema<GrownItem>() : own_schema<Item>();
  std::string other(text_of(script.bytes(script.number(2))));
  bool is_reader = (choice & 2U) == 0;
  auto conversion =
      ValueConversion::between(is_reader ? other : own, is_reader ? own : other, {true, "one", "another"});
  if (!conversion) return require(!conversion.error().message.empty(), "a refusal has a message");
  auto value = std::as_bytes(script.bytes(input.size()));
  auto whole = (*conversion)->convert(value, false);
  auto reduced = (*conversion)->convert(value, true);
  require(!whole || (reduced && *reduced == *whole), "consent changes nothing where no data is dropped");
  if (reduced) mark_accepted();
}

std::vector<Input> seeds() { return {seed<Item>(1), seed<GrownItem>(0), seed<Item>(0), seed<GrownItem>(3)}; }

const bool kIsRegistered = register_target({"schema", run, seeds});

}  // namespace troupe::fuzz::schema_target
