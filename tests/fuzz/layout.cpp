// The layout of a snapshot, from a damaged journal. The first byte selects the load function, the next two
// are the length of the layout, and the snapshot follows the layout.
#include "core/codec/layout.h"

#include "core/base/throws_error.h"
#include "core/codec/archive.h"
#include "tests/fuzz/target.h"

namespace troupe::fuzz::layout_target {
namespace layout {

enum class Kind : std::uint8_t { leaf, branch };
struct Node {
  Kind kind = Kind::leaf;
  std::map<std::string, std::optional<int>> labels;
  std::variant<int, std::array<short, 2>> value;
  std::vector<Node> children;
  std::shared_ptr<std::chrono::seconds> age;
};
struct GrownNode {
  Kind kind = Kind::leaf;
  double weight = 1;
  std::map<std::string, std::optional<int>> labels;
  std::variant<int, std::array<short, 2>, bool> value;
  std::vector<GrownNode> children;
  std::shared_ptr<std::chrono::seconds> age;
};
struct Custom {
  std::vector<Node> nodes;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(nodes);
  }
};

void save(Writer& to) {
  Node root;
  root.labels = {{"a", 1}, {"b", std::nullopt}};
  root.children.emplace_back().age = std::make_shared<std::chrono::seconds>(5);
  encode(to, root);
  to.append("raw!", 4);
  encode(to, std::size_t{20});
  for (int i = 0; i < 20; ++i) encode(to, std::pair(i, 'x'));
  Custom custom;
  custom.nodes.emplace_back();
  encode(to, custom);
}

template <class... T>
void decode_each(Reader& from) {
  std::tuple<T...> values;
  std::apply([&](auto&... value) { (decode(from, value), ...); }, values);
}

void load_after_raw_bytes(Reader& from) {
  char bytes[200];
  from.read(bytes, from.remaining() % sizeof bytes);
  decode_each<std::size_t, int, char>(from);
}

using Pairs = std::vector<std::pair<int, char>>;
constexpr void (*kLoads[])(Reader&) = {decode_each<Node, int, Pairs, Custom>,
                                       decode_each<GrownNode, int, Pairs>,
                                       decode_each<Kind, std::size_t, std::string>, load_after_raw_bytes};

}  // namespace layout

void run(std::span<const std::uint8_t> input) {
  Script script(input);
  auto* load = layout::kLoads[script.byte() % std::size(layout::kLoads)];
  std::string_view text = text_of(script.bytes(script.number(2)));
  Reader from(std::as_bytes(script.bytes(input.size())));
  try {
    load_with_layout(from, text, load);
    mark_accepted();
  } catch (const DecodeError& e) {
    require(*e.what() != '\0', "a refusal has a message");
  } catch (const cereal::Exception&) {  // A variant's index is invalid.
  } catch (const ThrowsError&) {        // The value is nested too deeply.
  }
}

std::vector<Input> seeds() {
  Writer bytes;
  std::string text = save_with_layout(bytes, layout::save);
  std::vector<Input> all;
  for (std::size_t load = 0; load < std::size(layout::kLoads); ++load) {
    std::string head{static_cast<char>(load), static_cast<char>(text.size()),
                     static_cast<char>(text.size() >> 8U)};
    all.push_back(input_of(
        head.append(text).append(reinterpret_cast<const char*>(bytes.bytes().data()), bytes.size())));
  }
  return all;
}

const bool kIsRegistered = register_target({"layout", run, seeds});

}  // namespace troupe::fuzz::layout_target
