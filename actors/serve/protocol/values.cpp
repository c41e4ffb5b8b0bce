#include "actors/serve/protocol/values.h"

#include <algorithm>
#include <cstring>
#include <iterator>
#include <utility>

namespace troupe::serve {
namespace {

constexpr std::pair<DType, std::string_view> kDatatypes[] = {
    {DType::f32, "FP32"},  {DType::f64, "FP64"},     {DType::i64, "INT64"},  {DType::i32, "INT32"},
    {DType::u8, "UINT8"},  {DType::boolean, "BOOL"}, {DType::f16, "FP16"},   {DType::bf16, "BF16"},
    {DType::i8, "INT8"},   {DType::i16, "INT16"},    {DType::u16, "UINT16"}, {DType::u32, "UINT32"},
    {DType::u64, "UINT64"}};

constexpr std::int64_t kMaxElements = std::int64_t{1} << 40;

}  // namespace

bool Signature::takes_rows() const {
  auto is_open = [](const Port& port) { return !port.shape.empty() && port.shape[0] == -1; };
  return !inputs.empty() && std::all_of(inputs.begin(), inputs.end(), is_open) &&
         std::all_of(outputs.begin(), outputs.end(), is_open);
}

std::string_view to_datatype(DType dtype) {
  for (const auto& [known, name] : kDatatypes)
    if (known == dtype) return name;
  return "";
}

std::optional<DType> to_dtype(std::string_view datatype) {
  for (const auto& [dtype, name] : kDatatypes)
    if (name == datatype) return dtype;
  return {};
}

std::string datatype_of(const Value& value) {
  return value.numbers.defined() ? std::string(to_datatype(value.numbers.dtype())) : "BYTES";
}

std::string to_string(const Shape& shape) {
  std::string out = "[";
  for (std::int64_t size : shape) {
    if (out.size() > 1) out += ',';
    out += std::to_string(size);
  }
  out += ']';
  return out;
}

bool fits(const Shape& given, const Shape& expected) {
  return std::equal(given.begin(), given.end(), expected.begin(), expected.end(),
                    [](std::int64_t a, std::int64_t b) { return b == -1 || a == b; });
}

std::int64_t count_of(const Shape& shape) {
  std::int64_t count = 1;
  for (std::int64_t size : shape) {
    if (size < 0 || (size > 0 && count > kMaxElements / size)) return -1;
    count *= size;
  }
  return count;
}

Values join_rows(const std::vector<const Values*>& parts) {
  Values out;
  for (std::size_t i = 0; i < parts[0]->size(); ++i) {
    const Value& first = (*parts[0])[i];
    Value all{first.name, first.shape, {}, {}};
    all.shape[0] = 0;
    for (const Values* part : parts) all.shape[0] += (*part)[i].shape[0];
    if (first.numbers.defined()) {
      all.numbers = Tensor::empty(first.numbers.dtype(), Dims(all.shape));
      auto* to = static_cast<std::byte*>(all.numbers.data());
      for (const Values* part : parts) {
        const Tensor& from = (*part)[i].numbers;
        if (from.nbytes() > 0) std::memcpy(to, from.data(), from.nbytes());
        to += from.nbytes();
      }
    } else {
      for (const Values* part : parts)
        all.texts.insert(all.texts.end(), (*part)[i].texts.begin(), (*part)[i].texts.end());
    }
    out.push_back(std::move(all));
  }
  return out;
}

std::vector<Values> split_rows(Values all, const std::vector<std::int64_t>& rows) {
  std::vector<Values> out(rows.size());
  for (Value& value : all) {
    std::int64_t at = 0;
    std::int64_t total = std::max<std::int64_t>(value.shape[0], 1);
    auto width = static_cast<std::int64_t>(value.texts.size()) / total;
    for (std::size_t i = 0; i < rows.size(); ++i) {
      Value part{value.name, value.shape, {}, {}};
      part.shape[0] = rows[i];
      if (value.numbers.defined()) {
        part.numbers = value.numbers.slice(0, at, at + rows[i]);
      } else {
        auto begin = std::make_move_iterator(value.texts.begin() + at * width);
        part.texts.assign(begin, begin + rows[i] * width);
      }
      at += rows[i];
      out[i].push_back(std::move(part));
    }
  }
  return out;
}

Values pack_requests(const std::vector<const Values*>& parts) {
  Values out;
  for (const Values* part : parts) {
    out.insert(out.end(), part->begin(), part->end());
    out.push_back({std::string(kSeparatorName), {0}, {}, {}});
  }
  return out;
}

std::vector<Values> unpack_responses(Values all) {
  std::vector<Values> out;
  Values response;
  for (Value& value : all) {
    if (value.name == kSeparatorName)
      out.push_back(std::exchange(response, {}));
    else
      response.push_back(std::move(value));
  }
  return out;
}

Value parameters_value(std::string json) {
  return {std::string(kParametersName), {1}, {}, {std::move(json)}};
}

Values zeros_for(const Signature& signature) {
  Values inputs;
  for (const Port& port : signature.inputs) {
    Value value{port.name, port.shape, {}, {}};
    for (std::int64_t& size : value.shape) size = size == -1 ? 1 : size;
    if (auto dtype = to_dtype(port.datatype))
      value.numbers = Tensor::zeros(*dtype, Dims(value.shape));
    else
      value.texts.resize(static_cast<std::size_t>(count_of(value.shape)));
    inputs.push_back(std::move(value));
  }
  if (signature.takes_parameters) inputs.push_back(parameters_value("{}"));
  return inputs;
}

}  // namespace troupe::serve
