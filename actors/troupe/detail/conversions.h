// Converts the arguments of a call to its parameters. A conversion that would lose a part of the value is a
// compile error, or throws InvalidArgument if only the dynamic type reveals it. Any thread.
#pragma once

#include <cstddef>
#include <cstdlib>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <variant>

#include "core/codec/archive.h"
#include "troupe/errors.h"

namespace troupe {

template <class T>
class ObjectRef;

namespace cannot_send {

template <std::size_t Position, class Argument, class Parameter>
TROUPE_REFUSAL(
    argument,
    "an argument does not convert to the parameter, or only explicitly: construct the value in the call")
template <std::size_t Position, class Argument, class Parameter>
TROUPE_REFUSAL(
    reference_as_value,
    "an ObjectRef is not replaced by its value: declare the parameter as an ObjectRef and call get() on it")
template <std::size_t Position, class Argument>
TROUPE_REFUSAL(without_move, "the argument cannot be copied: pass it with std::move()")
template <class Argument, class Parameter>
TROUPE_REFUSAL(sliced,
               "only the base class of the value would arrive: declare the derived type, use a smart pointer "
               "to a polymorphic class, or construct the base class explicitly")

}  // namespace cannot_send

namespace detail {

// Whether a parameter takes an argument as a function's would: without an explicit conversion. Strings are
// made of all that is read like one.
template <class P, class A>
concept takes_one =
    std::is_convertible_v<A, std::decay_t<P>> ||
    (std::is_same_v<std::decay_t<P>, std::string> && std::is_convertible_v<A, std::string_view>);

template <class T>
inline constexpr bool is_object_reference = false;
template <class T>
inline constexpr bool is_object_reference<ObjectRef<T>> = true;

template <std::size_t Position, class P, class A>
constexpr bool check_argument() {
  using Plain = std::remove_cvref_t<A>;
  if constexpr (takes_one<P, A>)
    return true;
  else if constexpr (is_object_reference<Plain> && !is_object_reference<P>)
    return cannot_send::reference_as_value<Position, Plain, P>();
  else if constexpr (takes_one<P, Plain&&>)
    return cannot_send::without_move<Position, Plain>();
  else
    return cannot_send::argument<Position, Plain, P>();
}

// Returns true, or causes a compile error.
template <class... A, class... P>
constexpr bool check_arguments(std::tuple<P...>*) {
  static_assert(sizeof...(A) == sizeof...(P), "wrong number of arguments; pass default arguments explicitly");
  if constexpr (sizeof...(A) != sizeof...(P))
    return false;
  else if constexpr ((takes_one<P, A> && ...))
    return true;
  else
    return []<std::size_t... I>(std::index_sequence<I...>) {
      return (check_argument<I + 1, P, A>() && ...);
    }(std::index_sequence_for<A...>());
}

template <class Base, class Derived>
concept DerivedFromClass =
    std::is_class_v<Base> && !std::is_same_v<Base, Derived> && std::is_base_of_v<Base, Derived>;

// Whether converting A to P drops the members or the overrides of a derived class.
template <class P, class A>
constexpr bool slices();

template <class... P, class... A>
constexpr bool any_part_slices(fields_internal::TypeList<P...>, fields_internal::TypeList<A...>) {
  if constexpr (sizeof...(P) == sizeof...(A))
    return (slices<std::remove_cvref_t<P>, std::remove_cvref_t<A>>() || ...);
  else
    return false;
}

template <class A, class... P>
constexpr bool any_alternative_slices(fields_internal::TypeList<P...>) {
  return !(std::is_same_v<P, A> || ...) && (slices<std::remove_cv_t<P>, A>() || ...);
}

// NOLINTBEGIN(bugprone-branch-clone): the order of the conditions matters.
template <class P, class A>
constexpr bool slices() {
  using codec_internal::Form;
  using codec_internal::IsStandard;
  using codec_internal::Standard;
  if constexpr (std::is_same_v<P, A> || !std::is_class_v<P> || !std::is_class_v<A>) {
    return false;
  } else if constexpr (DerivedFromClass<P, A>) {
    return std::is_polymorphic_v<P> || codec_internal::AddsData<A, P>;
  } else if constexpr (!IsStandard<P>) {
    return false;
  } else if constexpr (Standard<P>::kForm == Form::custom) {
    return false;  // A pointer to a polymorphic class sends the dynamic type.
  } else if constexpr (IsStandard<A>) {
    if constexpr (Standard<P>::kForm == Form::optional && Standard<A>::kForm != Form::optional)
      return any_alternative_slices<A>(typename Standard<P>::Parts());
    else
      return any_part_slices(typename Standard<P>::Parts(), typename Standard<A>::Parts());
  } else if constexpr (Standard<P>::kForm == Form::optional || Standard<P>::kForm == Form::variant) {
    return any_alternative_slices<A>(typename Standard<P>::Parts());
  } else {
    return false;
  }
}
// NOLINTEND(bugprone-branch-clone)

// Calls f(), and gives an invalid value that the codec finds the exception type of the public API.
template <class F>
void with_public_errors(F&& f) {
  try {
    f();
  } catch (const ThrowsError& e) {
    if (e.kind() != ErrorKind::invalid_argument) throw;
    throw_failure(e.error());
  }
}

// Call it before converting a value to P.
template <class P, class A>
void expect_unsliced([[maybe_unused]] const A& value) {
  if constexpr (slices<P, A>())
    cannot_send::sliced<A, P>();
  else if constexpr (std::is_polymorphic_v<A> && std::is_same_v<P, A>)
    with_public_errors([&] { codec_internal::expect_complete_object(value); });
}

template <class... P, class... A>
std::tuple<P...> convert_arguments(std::tuple<P...>*, A&&... arguments) {
  if constexpr (check_arguments<A&&...>(static_cast<std::tuple<P...>*>(nullptr))) {
    if constexpr (((std::is_class_v<std::remove_cvref_t<A>> &&
                    (std::is_polymorphic_v<P> || !std::is_same_v<P, std::remove_cvref_t<A>>)) ||
                   ...))
      (expect_unsliced<P>(arguments), ...);
    return std::tuple<P...>{std::forward<A>(arguments)...};
  } else {
    std::abort();  // The program does not compile.
  }
}

// `Parameters` is a tuple of types without references.
template <class Parameters, class... A>
Parameters to_parameters(A&&... arguments) {
  return convert_arguments(static_cast<Parameters*>(nullptr), std::forward<A>(arguments)...);
}

}  // namespace detail
}  // namespace troupe
