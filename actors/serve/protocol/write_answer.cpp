#include <fmt/core.h>
#include <simdjson.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <numeric>

#include "actors/serve/protocol/infer.h"
#include "troupe/with_type.h"

namespace troupe::serve {
namespace {

template <class T>
void append_number(std::string& out, T number) {
  if constexpr (std::is_same_v<T, bool>) {
    out += number ? "true" : "false";
  } else if constexpr (std::is_same_v<T, float16> || std::is_same_v<T, bfloat16>) {
    append_number(out, static_cast<float>(number));
  } else {
    if constexpr (std::is_floating_point_v<T>) {
      if (!std::isfinite(number)) {  // JSON has no such numbers, and Protocol Buffers writes these strings.
        const char* infinity = number > 0 ? R"("Infinity")" : R"("-Infinity")";
        out += std::isnan(number) ? "null" : infinity;
        return;
      }
    }
    char text[32];
    out += std::string_view(text, std::to_chars(text, text + sizeof text, number).ptr);
  }
}

void append_data(std::string& out, const Value& value) {
  bool is_first = true;
  auto separate = [&] {
    if (!is_first) out += ',';
    is_first = false;
  };
  for (const std::string& text : value.texts) {
    if (!simdjson::validate_utf8(text))
      throw BadRequest(
          fmt::format("output {} is not valid UTF-8; request it with the parameter binary_data_output",
                      in_quotes(value.name)));
    separate();
    append_json(out, text);
  }
  if (!value.numbers.defined()) return;
  with_type(value.numbers.dtype(), [&]<class T>(T) {
    for (const T& number : value.numbers.span<const T>()) {
      separate();
      append_number(out, number);
    }
  });
}

void append_binary(std::string& out, const Value& value) {
  if (value.numbers.defined()) {
    out.append(static_cast<const char*>(value.numbers.data()), value.numbers.nbytes());
    return;
  }
  for (const std::string& text : value.texts) {
    auto size = static_cast<std::uint32_t>(text.size());
    out.append(reinterpret_cast<const char*>(&size), sizeof size);
    out += text;
  }
}

std::size_t binary_size(const Value& value) {
  if (value.numbers.defined()) return value.numbers.nbytes();
  std::size_t size = 0;
  for (const std::string& text : value.texts) size += sizeof(std::uint32_t) + text.size();
  return size;
}

// Returns the top classes of each row as value and index, such as "0.93:7", and the label if there is one.
Value classify(const Value& from, const WantedOutput& wanted) {
  Value out{from.name, from.shape, {}, {}};
  if (!from.numbers.defined() || from.shape.empty())
    throw BadRequest("classification requires a numeric output with at least one dimension");
  Tensor numbers = from.numbers.to(DType::f32);
  std::size_t kept = std::min(wanted.batch_dimensions.value_or(SIZE_MAX), out.shape.size() - 1);
  std::int64_t width =
      count_of(Shape(out.shape.begin() + static_cast<std::ptrdiff_t>(kept), out.shape.end()));
  out.shape.resize(kept);
  out.shape.push_back(std::min(wanted.classes, width));
  auto all = numbers.span<const float>();
  std::vector<std::int64_t> order(static_cast<std::size_t>(width));
  for (std::size_t row = 0; width > 0 && row < all.size(); row += static_cast<std::size_t>(width)) {
    std::iota(order.begin(), order.end(), 0);
    auto is_higher = [&](std::int64_t a, std::int64_t b) {
      return all[row + static_cast<std::size_t>(a)] > all[row + static_cast<std::size_t>(b)];
    };
    std::stable_sort(order.begin(), order.end(), is_higher);
    for (std::int64_t i = 0; i < out.shape.back(); ++i) {
      std::int64_t place = order[static_cast<std::size_t>(i)];
      char text[64];  // The largest float needs 47 characters.
      int size = std::snprintf(text, sizeof text, "%f",
                               static_cast<double>(all[row + static_cast<std::size_t>(place)]));
      out.texts.push_back(std::string(text, static_cast<std::size_t>(size)) + ":" + std::to_string(place));
      if (wanted.labels != nullptr && place < std::ssize(*wanted.labels))
        out.texts.back() += ":" + (*wanted.labels)[static_cast<std::size_t>(place)];
    }
  }
  return out;
}

}  // namespace

std::string error_json(std::string_view why) {
  std::string out = "{\"error\":";
  append_json(out, why);
  return out += "}";
}

InferAnswer write_answer(const InferRequest& request, const Values& outputs, std::string_view model,
                         std::uint32_t version) {
  constexpr std::size_t kTypicalBytes = 512;
  std::string out, binary;
  out.reserve(kTypicalBytes);
  append_json(out += "{\"model_name\":", model);
  append_number(out += ",\"model_version\":\"", version);
  out += '"';
  if (!request.id.empty()) append_json(out += ",\"id\":", request.id);
  out += ",\"outputs\":[";
  bool is_first = true;
  bool has_binary = false;
  auto add = [&](const Value& value, bool is_binary) {
    append_json(out += is_first ? "{\"name\":" : ",{\"name\":", value.name);
    is_first = false;
    out.append(",\"datatype\":\"")
        .append(datatype_of(value))
        .append("\",\"shape\":")
        .append(to_string(value.shape));
    if (is_binary) {
      has_binary = true;
      out += ",\"parameters\":{\"binary_data_size\":" + std::to_string(binary_size(value)) + "}}";
      append_binary(binary, value);
    } else {
      out += ",\"data\":[";
      append_data(out, value);
      out += "]}";
    }
  };
  if (request.outputs.empty())
    for (const Value& value : outputs) add(value, request.is_binary);
  for (const WantedOutput& wanted : request.outputs) {
    auto value = std::find_if(outputs.begin(), outputs.end(),
                              [&](const Value& one) { return one.name == wanted.name; });
    if (value == outputs.end())
      throw BadRequest("unexpected inference output " + in_quotes(wanted.name) + " for model " +
                       in_quotes(model));
    wanted.classes > 0 ? add(classify(*value, wanted), wanted.is_binary) : add(*value, wanted.is_binary);
  }
  out += "]}";
  if (!has_binary) return {std::move(out), {}};
  std::size_t header = out.size();
  return {std::move(out += binary), header};
}

}  // namespace troupe::serve
