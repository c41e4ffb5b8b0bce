#include "actors/serve/scheduler/rows.h"

#include <algorithm>

#include "actors/serve/protocol/values.h"

namespace troupe::serve {

std::optional<std::int64_t> rows_of(const Values& inputs, const Signature& signature) {
  if (!signature.takes_rows() && !signature.inputs.empty()) return {};
  auto end = inputs.end() - (signature.takes_parameters ? 1 : 0);
  if (inputs.begin() == end) return {};
  std::size_t min_rank = signature.takes_rows() ? 1 : 2;
  auto has_rows = [&](const Value& one) {
    return one.shape.size() >= min_rank && one.shape[0] == inputs[0].shape[0];
  };
  if (!std::all_of(inputs.begin(), end, has_rows)) return {};
  return inputs[0].shape[0];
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
