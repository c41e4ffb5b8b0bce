#include "actors/serve/gateway/rows.h"

#include <algorithm>

#include "actors/serve/model/values.h"

namespace troupe::serve {

std::optional<std::int64_t> rows_of(const Values& inputs, const Signature& signature) {
  if (signature.takes_rows()) return inputs[0].shape[0];
  auto end = inputs.end() - (signature.takes_parameters ? 1 : 0);
  if (!signature.inputs.empty() || inputs.begin() == end) return {};
  auto has_rows = [&](const Value& one) {
    return one.shape.size() >= 2 && one.shape[0] == inputs[0].shape[0];
  };
  if (!std::all_of(inputs.begin(), end, has_rows)) return {};
  return inputs[0].shape[0];
}

bool are_alike(const Values& a, const Values& b) {
  return std::equal(a.begin(), a.end(), b.begin(), b.end(), [](const Value& x, const Value& y) {
    return x.name == y.name && datatype_of(x) == datatype_of(y) &&
           std::equal(x.shape.begin() + 1, x.shape.end(), y.shape.begin() + 1, y.shape.end()) &&
           (x.name != kParametersName || x.texts == y.texts);
  });
}

}  // namespace troupe::serve
