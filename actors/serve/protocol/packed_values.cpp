#include "actors/serve/protocol/packed_values.h"

#include <fmt/format.h>

#include <charconv>
#include <cstring>
#include <stdexcept>

#include "actors/serve/protocol/values.h"

namespace troupe::serve {
namespace {

struct [[gnu::packed]] PackedSizes {
  std::uint32_t label;
  std::uint64_t data;
};

void expect_packed(bool is_valid) {
  if (!is_valid) throw std::out_of_range("the tensors of a message are malformed");
}

std::string_view take_bytes(std::string_view& from, std::size_t size) {
  expect_packed(size <= from.size());
  return std::exchange(from, from.substr(size)).substr(0, size);
}

// The separator is removed too.
std::string_view take_until(std::string_view& from, char separator) {
  std::string_view word = from.substr(0, from.find(separator));
  from.remove_prefix(std::min(word.size() + 1, from.size()));
  return word;
}

Shape read_packed_shape(std::string_view sizes) {
  Shape out;
  while (!sizes.empty()) {
    std::string_view size = take_until(sizes, ',');
    auto result = std::from_chars(size.data(), size.data() + size.size(), out.emplace_back());
    expect_packed(result.ec == std::errc() && out.back() >= 0 && out.size() <= Dims::kMostDims);
  }
  return out;
}

}  // namespace

std::string pack_texts(const std::vector<std::string>& texts) {
  std::string out;
  for (const std::string& text : texts) {
    auto length = static_cast<std::uint32_t>(text.size());
    out.append(reinterpret_cast<const char*>(&length), sizeof length) += text;
  }
  return out;
}

std::vector<std::string> unpack_texts(std::string_view bytes) {
  std::vector<std::string> out;
  while (bytes.size() >= sizeof(std::uint32_t)) {
    std::uint32_t length = 0;
    std::memcpy(&length, bytes.data(), sizeof length);
    bytes.remove_prefix(sizeof length);
    out.emplace_back(bytes.substr(0, length));
    bytes.remove_prefix(std::min<std::size_t>(length, bytes.size()));
  }
  return out;
}

std::string pack_values(const Values& values) {
  std::string out;
  for (const Value& value : values) {
    std::string label = fmt::format("{} {} {}", datatype_of(value), fmt::join(value.shape, ","), value.name);
    std::string texts = pack_texts(value.texts);
    Tensor numbers = value.numbers.defined() ? value.numbers.contiguous() : Tensor();
    std::string_view data = texts;
    if (numbers.defined()) data = {static_cast<const char*>(numbers.data()), numbers.nbytes()};
    PackedSizes sizes{static_cast<std::uint32_t>(label.size()), data.size()};
    out.append(reinterpret_cast<const char*>(&sizes), sizeof sizes).append(label).append(data);
  }
  return out;
}

Values unpack_values(std::string_view bytes) {
  Values out;
  while (!bytes.empty()) {
    PackedSizes sizes{};
    std::memcpy(&sizes, take_bytes(bytes, sizeof sizes).data(), sizeof sizes);
    std::string_view label = take_bytes(bytes, sizes.label);
    std::string_view data = take_bytes(bytes, sizes.data);
    std::string_view datatype = take_until(label, ' ');
    Value& value = out.emplace_back();
    value.shape = read_packed_shape(take_until(label, ' '));
    value.name = label;
    const std::int64_t count = count_of(value.shape);
    expect_packed(count >= 0 && count <= std::ssize(data));  // Each element takes at least a byte.
    if (std::optional<DType> dtype = to_dtype(datatype)) {
      value.numbers = Tensor::empty(*dtype, Dims(value.shape));
      expect_packed(value.numbers.nbytes() == data.size());
      if (!data.empty()) std::memcpy(value.numbers.data(), data.data(), data.size());
    } else {
      value.texts = unpack_texts(data);
      expect_packed(datatype == "BYTES" && std::ssize(value.texts) == count);
    }
  }
  return out;
}

}  // namespace troupe::serve
