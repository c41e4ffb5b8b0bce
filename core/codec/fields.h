// Enumerates the fields of plain aggregates. It extends Boost.PFR to C arrays, for which PFR counts each
// element as a field.
#pragma once

#include <cstddef>
#include <tuple>
#include <type_traits>
#include <utility>

#include "core/codec/pfr.h"

namespace troupe {

namespace fields_internal {

// These convert to the type of any field. The second is for types that cannot be copied.
struct AnyReference {
  template <class T>
  operator T&() const noexcept;
};
struct AnyValue {
  template <class T>
  operator T() const noexcept;
};
template <class T>
using Any = std::conditional_t<std::is_copy_constructible_v<T>, AnyReference, AnyValue>;

template <class A, std::size_t>
using Repeat = A;

// Whether T{…, {…}, …} is well formed with this many initializers before, in and after the inner braces.
template <class T, std::size_t... Before, std::size_t... In, std::size_t... After>
constexpr bool fits(std::index_sequence<Before...>, std::index_sequence<In...>,
                    std::index_sequence<After...>) {
  return requires { T{Repeat<Any<T>, Before>{}..., {Repeat<Any<T>, In>{}...}, Repeat<Any<T>, After>{}...}; };
}
template <class T, std::size_t Before, std::size_t In, std::size_t After>
inline constexpr bool kFits = fits<T>(std::make_index_sequence<Before>(), std::make_index_sequence<In>(),
                                      std::make_index_sequence<After>());

// Without inner braces, T takes `Total` initializers. An array at position `At` consumes one for each
// element, so with these in braces, exactly the remaining initializers fit.
template <class T, std::size_t Total, std::size_t At, std::size_t Size = 2>
constexpr std::size_t initializers_at() {
  if constexpr (At + Size > Total) {
    return 1;
  } else if constexpr (kFits<T, At, Size, Total - At - Size> && !kFits<T, At, Size, Total - At - Size + 1>) {
    return Size;
  } else {
    return initializers_at<T, Total, At, Size + 1>();
  }
}

template <class T, std::size_t Total, std::size_t At = 0>
constexpr std::size_t count() {
  if constexpr (At >= Total)
    return 0;
  else
    return 1 + count<T, Total, At + initializers_at<T, Total, At>()>();
}

// count() needs a number of probes that is quadratic in the fields. Initialization with parentheses allows no
// brace elision, so it succeeds only if T has no C array, and then one probe is enough.
template <class T, std::size_t... I>
constexpr std::size_t count_fields(std::index_sequence<I...>) {
  if constexpr (sizeof...(I) > 1 && std::is_constructible_v<T, Repeat<Any<T>, I>...>)
    return sizeof...(I);
  else
    return count<T, sizeof...(I)>();
}

template <std::size_t Fields, class T, class F>
constexpr void each(T& value, F&& f) {
  auto all = [&f](auto&... field) { (f(field), ...); };
  static_assert(Fields <= 12,
                "a struct with a C array can have at most 12 fields: use std::array, or define `template "
                "<class A> void serialize(A& archive)`");
  if constexpr (Fields == 1) {
    auto& [a] = value;
    all(a);
  } else if constexpr (Fields == 2) {
    auto& [a, b] = value;
    all(a, b);
  } else if constexpr (Fields == 3) {
    auto& [a, b, c] = value;
    all(a, b, c);
  } else if constexpr (Fields == 4) {
    auto& [a, b, c, d] = value;
    all(a, b, c, d);
  } else if constexpr (Fields == 5) {
    auto& [a, b, c, d, e] = value;
    all(a, b, c, d, e);
  } else if constexpr (Fields == 6) {
    auto& [a, b, c, d, e, g] = value;
    all(a, b, c, d, e, g);
  } else if constexpr (Fields == 7) {
    auto& [a, b, c, d, e, g, h] = value;
    all(a, b, c, d, e, g, h);
  } else if constexpr (Fields == 8) {
    auto& [a, b, c, d, e, g, h, i] = value;
    all(a, b, c, d, e, g, h, i);
  } else if constexpr (Fields == 9) {
    auto& [a, b, c, d, e, g, h, i, j] = value;
    all(a, b, c, d, e, g, h, i, j);
  } else if constexpr (Fields == 10) {
    auto& [a, b, c, d, e, g, h, i, j, k] = value;
    all(a, b, c, d, e, g, h, i, j, k);
  } else if constexpr (Fields == 11) {
    auto& [a, b, c, d, e, g, h, i, j, k, l] = value;
    all(a, b, c, d, e, g, h, i, j, k, l);
  } else if constexpr (Fields == 12) {
    auto& [a, b, c, d, e, g, h, i, j, k, l, m] = value;
    all(a, b, c, d, e, g, h, i, j, k, l, m);
  }
}

// A specialization has `tie(value)`, which returns references to all members. An aggregate needs one if it
// has the tuple protocol for only some of them.
template <class T>
struct FieldList {};
template <class T>
concept HasFieldList = requires(T& value) {
  FieldList<T>::tie(value);
};

}  // namespace fields_internal

template <class T, class F>
requires fields_internal::HasFieldList<std::remove_const_t<T>>
constexpr void for_each_field(T& value, F&& f) {
  using Plain = std::remove_const_t<T>;
  auto fields = fields_internal::FieldList<Plain>::tie(value);
  static_assert(std::tuple_size_v<decltype(fields)> == fields_internal::initializers<Plain>());
  std::apply([&](auto&... field) { (f(field), ...); }, fields);
}

template <class T, class F>
constexpr void for_each_field(T& value, F&& f) {
  using Plain = std::remove_const_t<T>;
  constexpr std::size_t kTotal = fields_internal::initializers<Plain>();
  static_assert(kTotal <= 512,
                "a struct with a C array can have at most 512 elements: use std::array, or define `template "
                "<class A> void serialize(A& archive)`");
  constexpr std::size_t kFields = fields_internal::count_fields<Plain>(std::make_index_sequence<kTotal>());
  if constexpr (kFields == kTotal)
    fields_internal::each_by_pfr(value, std::forward<F>(f), std::make_index_sequence<kFields>());
  else
    fields_internal::each<kFields>(value, std::forward<F>(f));
}

}  // namespace troupe
