// A method's signature and arguments, as a Python actor receives them from a C++ caller. The first two bytes
// are the length of the signature.
#include "core/codec/signature.h"

#include "core/base/throws_error.h"
#include "core/codec/archive.h"
#include "tests/fuzz/target.h"

namespace troupe::fuzz::signature_target {
namespace signature {

enum class Color : std::uint8_t { red, green };
struct Node {
  Color color = Color::red;
  std::map<std::string, std::optional<int>> labels;
  std::variant<std::monostate, std::array<short, 2>> value;
  std::vector<Node> children;
  std::optional<std::chrono::seconds> age;
};
using Parameters = std::tuple<Node, std::vector<double>>;

}  // namespace signature

void run(std::span<const std::uint8_t> input) {
  Script script(input);
  std::string_view text = text_of(script.bytes(script.number(2)));
  Reader from(std::as_bytes(script.bytes(input.size())));
  try {
    codec_internal::Signature parsed = codec_internal::parse_signature(text);
    for (const codec_internal::ValueType& type : parsed.types)
      require(parsed.text_of(type).size() <= 64 * (input.size() + 32), "the name of a type is short");
    skip_value(parsed, parsed.types[parsed.parameters], from,
               [](const auto&) { throw DecodeError("custom"); });
    mark_accepted();
  } catch (const DecodeError& e) {
    require(*e.what() != '\0', "a refusal has a message");
  } catch (const ThrowsError&) {  // The value is nested too deeply.
  }
}

std::vector<Input> seeds() {
  using codec_internal::describe;
  std::string text = codec_internal::format_signature(
      {"method", &describe<signature::Parameters, false>, &describe<bool, true>, false});
  signature::Parameters parameters;
  auto& [root, numbers] = parameters;
  root.labels = {{"a", 1}, {"b", std::nullopt}};
  root.children.emplace_back().age = std::chrono::seconds(5);
  numbers = {1, 2};
  Writer bytes;
  encode(bytes, parameters);
  std::string head{static_cast<char>(text.size()), static_cast<char>(text.size() >> 8U)};
  return {
      input_of(head.append(text).append(reinterpret_cast<const char*>(bytes.bytes().data()), bytes.size()))};
}

const bool kIsRegistered = register_target({"signature", run, seeds});

}  // namespace troupe::fuzz::signature_target
