// Lets a structured binding name only the members that an aggregate had in an earlier release. The public
// headers include this file only below API level 3 (troupe/detail/api_level.h).
//
// The aggregate gets the tuple protocol for these members. That protocol hides the others from Boost.PFR, so
// the codec gets a list of all members.
#pragma once

#include <cstddef>
#include <tuple>
#include <type_traits>
#include <utility>

#include "core/codec/fields.h"

namespace troupe::detail::older_bindings {

template <std::size_t Index, class T>
requires fields_internal::HasFieldList<std::remove_cvref_t<T>>
constexpr auto&& get(T&& value) {
  auto& member = std::get<Index>(fields_internal::FieldList<std::remove_cvref_t<T>>::tie(value));
  if constexpr (std::is_lvalue_reference_v<T>)
    return member;
  else
    return std::move(member);
}

template <std::size_t Index, class T>
using Member = std::remove_reference_t<decltype(get<Index>(std::declval<T&>()))>;

}  // namespace troupe::detail::older_bindings

// Use it at global scope, and list all members of an object `x`. The earlier release had the first `bound`.
#define TROUPE_OLDER_BINDINGS(space, type, bound, ...)                                     \
  template <>                                                                              \
  struct troupe::fields_internal::FieldList<space::type> {                                 \
    static constexpr auto tie(auto& x) { return std::tie(__VA_ARGS__); }                   \
  };                                                                                       \
  template <>                                                                              \
  struct std::tuple_size<space::type> : std::integral_constant<std::size_t, bound> {};     \
  template <std::size_t Index>                                                             \
  struct std::tuple_element<Index, space::type>                                            \
      : std::type_identity<troupe::detail::older_bindings::Member<Index, space::type>> {}; \
  namespace space {                                                                        \
  using troupe::detail::older_bindings::get;                                               \
  }
