#include "core/tensor/convert.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <limits>
#include <type_traits>

#include "core/tensor/with_type.h"

namespace troupe {
namespace {

// Rounds to odd: truncates toward zero, and sets the last bit if the result is inexact. A float has over two
// bits more than the 16-bit types, so rounding it to one of them equals rounding `value` directly.
float to_odd(double value) {
  auto near = static_cast<float>(value);
  if (std::isnan(value) || static_cast<double>(near) == value) return near;
  auto bits = std::bit_cast<std::uint32_t>(near);
  bool beyond = value > 0 ? static_cast<double>(near) > value : static_cast<double>(near) < value;
  return std::bit_cast<float>((beyond ? bits - 1 : bits) | 1u);
}

// The same for integers. 64 bits do not fit into a double, so the last of the first 32 is a sticky bit.
template <class T>
float integer_to_odd(T value) {
  bool negative = value < T(0);
  auto size = static_cast<std::uint64_t>(static_cast<std::int64_t>(value));
  if (negative) size = 0 - size;
  int behind = std::max(static_cast<int>(std::bit_width(size)) - 32, 0);
  std::uint64_t first = size >> behind;
  if (first << behind != size) first |= 1;
  double exact = static_cast<double>(first) * static_cast<double>(1ull << behind);
  return to_odd(negative ? -exact : exact);
}

template <class To, class From>
To convert_one(From value) {
  if constexpr (is_short_float<From>) {
    return convert_one<To>(static_cast<float>(value));
  } else if constexpr (std::is_same_v<To, bool>) {
    return value != From(0);
  } else if constexpr (is_short_float<To>) {
    if constexpr (std::is_integral_v<From>)
      return To(integer_to_odd(value));
    else if constexpr (std::is_same_v<From, double>)
      return To(to_odd(value));
    else
      return To(value);
  } else if constexpr (std::is_integral_v<To> && std::is_floating_point_v<From>) {
    using Limits = std::numeric_limits<To>;
    if (std::isnan(value)) return 0;
    if (value <= static_cast<From>(Limits::min())) return Limits::min();
    return value >= static_cast<From>(Limits::max()) ? Limits::max() : static_cast<To>(value);
  } else {
    return static_cast<To>(value);
  }
}

}  // namespace

void convert(DType to_type, void* to, DType from_type, const void* from, std::size_t count) {
  with_type(to_type, [&](auto target) {
    with_type(from_type, [&](auto source) {
      auto* into = static_cast<decltype(target)*>(to);
      const auto* values = static_cast<const decltype(source)*>(from);
      for (std::size_t i = 0; i < count; ++i) into[i] = convert_one<decltype(target)>(values[i]);
    });
  });
}

}  // namespace troupe
