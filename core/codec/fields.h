// Enumerates the fields of plain aggregates. It extends Boost.PFR to C arrays, for which PFR counts each
// element as a field.
#pragma once

#include <boost/pfr/core.hpp>
#include <cstddef>
#include <tuple>
#include <type_traits>
#include <utility>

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

inline constexpr std::size_t kMaxBound = 12;  // The fields that apply_by_binding() can name.
inline constexpr std::size_t kMaxInitializers = 512;

// The result for a struct with a bit-field or a packed field, to which no mutable reference can bind.
struct Unreferable {};

template <class... Field>
void refer_to(Field&...);

#define TROUPE_BIND(count, ...)                        \
  if constexpr (Fields == (count)) {                   \
    auto& [__VA_ARGS__] = value;                       \
    if constexpr (requires { refer_to(__VA_ARGS__); }) \
      return f(__VA_ARGS__);                           \
    else                                               \
      return Unreferable();                            \
  }

template <std::size_t Fields, class T, class F>
constexpr auto apply_by_binding(T& value, F&& f) {
  TROUPE_BIND(1, a)
  TROUPE_BIND(2, a, b)
  TROUPE_BIND(3, a, b, c)
  TROUPE_BIND(4, a, b, c, d)
  TROUPE_BIND(5, a, b, c, d, e)
  TROUPE_BIND(6, a, b, c, d, e, g)
  TROUPE_BIND(7, a, b, c, d, e, g, h)
  TROUPE_BIND(8, a, b, c, d, e, g, h, i)
  TROUPE_BIND(9, a, b, c, d, e, g, h, i, j)
  TROUPE_BIND(10, a, b, c, d, e, g, h, i, j, k)
  TROUPE_BIND(11, a, b, c, d, e, g, h, i, j, k, l)
  TROUPE_BIND(12, a, b, c, d, e, g, h, i, j, k, l, m)
}

#undef TROUPE_BIND

template <class T>
inline constexpr std::size_t kFields =
    count_fields<T>(std::make_index_sequence<boost::pfr::tuple_size_v<T>>());

template <class T, class Initializer, std::size_t... I>
constexpr bool takes(std::index_sequence<I...>) {
  return requires { T{Repeat<Initializer, I>{}...}; };
}

template <class T>
constexpr bool is_within_limits() {
  if constexpr (sizeof(T) > kMaxInitializers) {
    if constexpr (takes<T, Any<T>>(std::make_index_sequence<kMaxInitializers + 1>()))
      return false;
    else
      return kFields<T> <= kMaxBound || kFields<T> == boost::pfr::tuple_size_v<T>;
  } else {
    return kFields<T> <= kMaxBound || kFields<T> == boost::pfr::tuple_size_v<T>;
  }
}

// Returns f(fields…), or Unreferable without calling f. T must be within the limits and have no base class.
template <class T, class F>
constexpr auto apply_to_fields(T& value, F&& f) {
  using Plain = std::remove_const_t<T>;
  if constexpr (kFields<Plain> <= kMaxBound) {
    return apply_by_binding<kFields<Plain>>(value, f);
  } else {
    return [&]<std::size_t... I>(std::index_sequence<I...>) {
      return f(boost::pfr::get<I>(value)...);
    }(std::make_index_sequence<kFields<Plain>>());
  }
}

template <class... T>
struct TypeList {
  static constexpr std::size_t kSize = sizeof...(T);
};

struct CollectTypes {
  template <class... Field>
  constexpr TypeList<Field...> operator()(Field&...) const {
    return {};
  }
};

// A TypeList, or Unreferable. The fields of a const T are always referable.
template <class T>
using FieldTypes = decltype(apply_to_fields(std::declval<T&>(), CollectTypes()));

}  // namespace fields_internal

template <class T, class F>
constexpr void for_each_field(T& value, F&& f) {
  auto each = [&f](auto&... field) { (f(field), ...); };
  static_assert(std::is_void_v<decltype(fields_internal::apply_to_fields(value, each))>,
                "a bit-field or a packed field cannot be enumerated");
  fields_internal::apply_to_fields(value, each);
}

}  // namespace troupe
