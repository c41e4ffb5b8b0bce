// The parts of Boost.PFR that Troupe uses: the number of initializers of an aggregate, and access to its
// fields if there is one for each initializer. Pure and thread-safe.
#pragma once

#include <boost/pfr/core.hpp>
#include <climits>
#include <cstddef>
#include <type_traits>
#include <utility>

namespace troupe::fields_internal {

#if __GNUC__ == 12 && !__has_include(<boost/pfr/core_name.hpp>)

// g++ 12 crashes on PFR's `sizeof(T{})` if a field is like `std::vector<std::string> tags{"a"}`. This is the
// algorithm of PFR before 1.84, without that step.
template <class T>
constexpr std::size_t initializers() {
  namespace steps = boost::pfr::detail;
  if constexpr (requires { T{}; }) {
    constexpr std::size_t kMiddle = sizeof(T) * CHAR_BIT / 2 + 1;
    constexpr std::size_t kCount = steps::detect_fields_count<T, 0, kMiddle>(std::false_type(), 1L);
    if constexpr (kCount > 0) {
      steps::assert_first_not_base<T>(std::make_index_sequence<kCount>());
      return kCount;
    } else {
      return boost::pfr::tuple_size_v<T>;  // Produces PFR's diagnostic.
    }
  } else {
    return boost::pfr::tuple_size_v<T>;
  }
}

template <class T, class F, std::size_t... I>
constexpr auto apply_by_pfr(T& value, F&& f, std::index_sequence<I...>) {
  namespace steps = boost::pfr::detail;
  auto fields = steps::tie_as_tuple(value, steps::size_t_<sizeof...(I)>());
  return f(steps::sequence_tuple::get<I>(fields)...);
}

#else

template <class T>
constexpr std::size_t initializers() {
  return boost::pfr::tuple_size_v<T>;
}

template <class T, class F, std::size_t... I>
constexpr auto apply_by_pfr(T& value, F&& f, std::index_sequence<I...>) {
  return f(boost::pfr::get<I>(value)...);
}

#endif

}  // namespace troupe::fields_internal
