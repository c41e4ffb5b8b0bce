#include "actors/data/blocks/arrow_layout.h"

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <list>
#include <span>
#include <string_view>
#include <vector>

#include "actors/support/checked.h"
#include "core/text/strings.h"

namespace troupe::data {
namespace {

// What one ArrowSchema or ArrowArray points to. A consumer may move a child out, and release it later.
template <class Node>
struct NodeStorage {
  static void release(Node* node) {
    auto* own = static_cast<NodeStorage*>(node->private_data);
    for (Node& link : own->links)
      if (link.release != nullptr) link.release(&link);
    delete own;
    node->release = nullptr;
  }

  const char* keep(const Record& value) {
    auto bytes = value.is_string() ? std::vector<std::uint8_t>() : value.get<std::vector<std::uint8_t>>();
    return texts
        .emplace_back(value.is_string() ? value.get<std::string>() : std::string(bytes.begin(), bytes.end()))
        .c_str();
  }

  std::shared_ptr<const void> block;
  std::list<std::string> texts;
  std::list<Node> links;  // The children and the dictionary.
  std::vector<Node*> children;
  std::vector<const void*> buffers;
};

void fill_node(const Record& layout, const Buffer&, NodeStorage<ArrowSchema>& own, ArrowSchema& schema) {
  schema.format = own.keep(layout.at("format"));
  schema.name = own.keep(layout.at("name"));
  schema.metadata = layout.at("metadata").empty() ? nullptr : own.keep(layout["metadata"]);
  schema.flags = layout.at("flags");
}

void fill_node(const Record& layout, const Buffer& block, NodeStorage<ArrowArray>& own, ArrowArray& array) {
  for (const Record& place : layout.at("buffers"))
    own.buffers.push_back(place.is_null()    ? nullptr
                          : place.is_array() ? own.keep(place)
                                             : block.bytes.data() + place.get<std::size_t>());
  own.block = block.owner;
  array.length = layout.at("length");
  array.null_count = layout.at("null_count");
  array.offset = layout.at("offset");
  array.n_buffers = std::ssize(own.buffers);
  array.buffers = own.buffers.data();
}

template <class Node>
Node* build_node(const Record& layout, const Buffer& block, Node& node) {
  auto* own = new NodeStorage<Node>;
  node.private_data = own;
  node.release = &NodeStorage<Node>::release;
  fill_node(layout, block, *own, node);
  for (const Record& child : layout.at("children"))
    own->children.push_back(build_node(child, block, own->links.emplace_back()));
  node.n_children = std::ssize(own->children);
  node.children = own->children.data();
  if (!layout.at("dictionary").is_null())
    node.dictionary = build_node(layout["dictionary"], block, own->links.emplace_back());
  return &node;
}

template <class T>
T item_at(const void* buffer, std::int64_t index) {
  T value{};
  std::memcpy(&value, static_cast<const T*>(buffer) + index, sizeof value);
  return value;
}

bool bit_at(const void* buffer, std::int64_t index) {
  return (item_at<std::uint8_t>(buffer, index / 8) >> index % 8 & 1) != 0;
}

// For a format such as w:16 or +w:3.
std::int64_t fixed_size_of(std::string_view format) {
  return std::strtoll(format.substr(format.find(':') + 1).data(), nullptr, 10);
}

bool has_large_offsets(std::string_view format) { return text::is_one_of(format, {"U", "Z", "+L"}); }

// Returns where an item of a string or a list starts.
std::int64_t start_of(std::string_view format, const ArrowArray& array, std::int64_t at) {
  if (format.find("w:") != format.npos) return at * fixed_size_of(format);
  return has_large_offsets(format) ? item_at<std::int64_t>(array.buffers[1], at)
                                   : item_at<std::int32_t>(array.buffers[1], at);
}

Record nested_value_at(const ArrowSchema& schema, const ArrowArray& array, std::int64_t at) {
  std::string_view format = schema.format;
  Record value = format == "+s" ? Record::object() : Record::array();
  if (format == "+s") {
    for (std::int64_t i = 0; i < schema.n_children; ++i)
      value[schema.children[i]->name] = value_at(*schema.children[i], *array.children[i], at);
    return value;
  }
  for (std::int64_t i = start_of(format, array, at), end = start_of(format, array, at + 1); i < end; ++i)
    value.push_back(value_at(*schema.children[0], *array.children[0], i));
  return value;
}

// Returns the bits of a value in the second buffer, or 0 if the type has no such buffer or is not supported.
std::int64_t width_of(std::string_view format) {
  if (format.starts_with("w:")) return 8 * fixed_size_of(format);
  if (format.starts_with("d:"))
    return std::ranges::count(format, ',') == 2 ? std::strtoll(&format[format.rfind(',') + 1], nullptr, 10)
                                                : 128;
  if (text::is_one_of(format, {"i", "I", "f", "u", "z", "+l", "tdD", "tts", "ttm"})) return 32;
  if (text::is_one_of(format, {"l", "L", "g"}) || has_large_offsets(format)) return 64;
  if (format.starts_with('t') && !format.starts_with("ti")) return 64;
  if (text::is_one_of(format, {"s", "S", "e"})) return 16;
  return format == "b" ? 1 : text::is_one_of(format, {"c", "C"}) ? 8 : 0;
}

}  // namespace

ArrowBatch open_layout(const Record& layout, const Buffer& block) {
  ArrowBatch batch;
  build_node(layout, block, batch.schema);
  build_node(layout, block, batch.array);
  return batch;
}

bool has_json_values(const ArrowSchema& schema) {
  std::string_view format = schema.format;
  bool is_known = (format.size() == 1 && format != "e") || format.starts_with("w:") ||
                  format.starts_with("+w:") || text::is_one_of(format, {"+l", "+L", "+s"});
  return is_known && schema.dictionary == nullptr &&
         std::all_of(schema.children, schema.children + schema.n_children,
                     [](const ArrowSchema* child) { return has_json_values(*child); });
}

Record value_at(const ArrowSchema& schema, const ArrowArray& array, std::int64_t index) {
  const std::int64_t at = array.offset + index;
  const char kind = schema.format[0];
  if (kind == 'n' || (array.null_count != 0 && array.buffers[0] != nullptr && !bit_at(array.buffers[0], at)))
    return nullptr;
  if (kind == '+') return nested_value_at(schema, array, at);
  const void* values = array.buffers[1];
  switch (kind) {
    case 'b':
      return bit_at(values, at);
    case 'c':
      return item_at<std::int8_t>(values, at);
    case 'C':
      return item_at<std::uint8_t>(values, at);
    case 's':
      return item_at<std::int16_t>(values, at);
    case 'S':
      return item_at<std::uint16_t>(values, at);
    case 'i':
      return item_at<std::int32_t>(values, at);
    case 'I':
      return item_at<std::uint32_t>(values, at);
    case 'l':
      return item_at<std::int64_t>(values, at);
    case 'L':
      return item_at<std::uint64_t>(values, at);
    case 'f':
      return item_at<float>(values, at);
    case 'g':
      return item_at<double>(values, at);
    default:
      const auto* bytes = static_cast<const char*>(array.buffers[array.n_buffers - 1]);
      std::string_view item(bytes + start_of(schema.format, array, at),
                            bytes + start_of(schema.format, array, at + 1));
      return kind == 'u' || kind == 'U' ? Record(item) : Record::binary({item.begin(), item.end()});
  }
}

Record copy_to_block(const ArrowSchema& schema, const ArrowArray& array, std::string& block) {
  constexpr std::size_t kAlignment = 16;
  const std::string_view format = schema.format;
  const char* name = schema.name != nullptr ? schema.name : "";
  const std::int64_t end = array.offset + array.length, width = width_of(format);
  const bool has_no_values = format == "n" || format == "+s" || format.starts_with("+w:");
  if (schema.dictionary != nullptr || (width == 0 && !has_no_values) || schema.n_children != array.n_children)
    throw_invalid("map_batches: the column \"{}\" has the Arrow format {}{}, which a function cannot return",
                  name, format, schema.dictionary != nullptr ? " with a dictionary" : "");
  const bool has_offsets = array.n_buffers == 3 || format == "+l" || format == "+L";
  Record layout = {{"format", format},           {"name", name},
                   {"length", array.length},     {"null_count", array.null_count},
                   {"offset", array.offset},     {"buffers", Record::array()},
                   {"children", Record::array()}};
  for (std::int64_t i = 0; i < array.n_buffers; ++i) {
    if (array.buffers[i] == nullptr) {
      layout["buffers"].push_back(nullptr);
      continue;
    }
    std::int64_t bits = i == 0   ? end
                        : i == 1 ? width * (end + (has_offsets ? 1 : 0))
                                 : 8 * start_of(format, array, end);
    auto size = static_cast<std::size_t>((bits + 7) / 8);
    block.resize((block.size() + kAlignment - 1) / kAlignment * kAlignment);
    layout["buffers"].push_back({block.size(), size});
    block.append(static_cast<const char*>(array.buffers[i]), size);
  }
  for (std::int64_t i = 0; i < array.n_children; ++i)
    layout["children"].push_back(copy_to_block(*schema.children[i], *array.children[i], block));
  return layout;
}

}  // namespace troupe::data
