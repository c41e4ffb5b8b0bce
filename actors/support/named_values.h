// Looks up a name in a list of (name, value) pairs, such as metrics or parameters. Pure.
#pragma once

#include <string_view>

namespace troupe {

// Returns the first value with this name, or null. The pointer refers to an element of `pairs`.
template <class Pairs>
auto find_named(Pairs& pairs, std::string_view name) -> decltype(&pairs.front().second) {
  for (auto& pair : pairs)
    if (pair.first == name) return &pair.second;
  return nullptr;
}

template <class Pairs>
double named_or(const Pairs& pairs, std::string_view name, double fallback) {
  const double* value = find_named(pairs, name);
  return value != nullptr ? *value : fallback;
}

}  // namespace troupe
