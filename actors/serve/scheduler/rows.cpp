#include "actors/serve/scheduler/rows.h"

#include <algorithm>

#include "actors/serve/protocol/values.h"

namespace troupe::serve {

std::optional<std::int64_t> rows_of(const Values& inputs, const Signature& signature) {
  auto is_open = [](const Port& port) { return !port.shape.empty() && port.shape[0] == -1; };
  if (!std::ranges::all_of(signature.inputs, is_open)) return {};
  auto end = inputs.end() - (signature.takes_parameters ? 1 : 0);
  if (inputs.begin() == end) return {};
  std::size_t min_rank = signature.inputs.empty() ? 2 : 1;
  auto has_rows = [&](const Value& one) {
    return one.shape.size() >= min_rank && one.shape[0] == inputs[0].shape[0];
  };
  if (!std::all_of(inputs.begin(), end, has_rows)) return {};
  return inputs[0].shape[0];
}

std::vector<Values> slice_rows(Values inputs, std::int64_t max_rows) {
  std::optional<Value> parameters;
  if (inputs.back().name == kParametersName) {
    parameters = std::move(inputs.back());
    inputs.pop_back();
  }
  std::vector<std::int64_t> rows;
  for (std::int64_t left = inputs[0].shape[0]; left > 0; left -= max_rows)
    rows.push_back(std::min(left, max_rows));
  std::vector<Values> out = split_rows(std::move(inputs), rows);
  for (Values& part : out)
    if (parameters) part.push_back(*parameters);
  return out;
}

std::uint64_t batch_kind_of(const Values& inputs) {
  constexpr std::uint64_t kPrime = 0x100000001b3;
  std::uint64_t kind = 1;
  auto mix = [&](std::uint64_t part) { kind = (kind ^ part) * kPrime; };
  for (const Value& value : inputs) {
    mix(std::hash<std::string>()(value.name == kParametersName ? value.texts.at(0) : value.name));
    mix(value.numbers.defined() ? static_cast<std::uint64_t>(value.numbers.dtype()) : UINT64_MAX);
    for (std::size_t i = 1; i < value.shape.size(); ++i) mix(static_cast<std::uint64_t>(value.shape[i]));
  }
  return std::max<std::uint64_t>(kind, 1);
}

bool are_alike(const Values& a, const Values& b) {
  return std::equal(a.begin(), a.end(), b.begin(), b.end(), [](const Value& x, const Value& y) {
    return x.name == y.name && datatype_of(x) == datatype_of(y) &&
           std::equal(x.shape.begin() + 1, x.shape.end(), y.shape.begin() + 1, y.shape.end()) &&
           (x.name != kParametersName || x.texts == y.texts);
  });
}

}  // namespace troupe::serve
