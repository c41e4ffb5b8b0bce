// Gives calls within a process the same value semantics as calls between processes. Memory that both actors
// would share is copied, and memory that only the sender can reach is moved.
//
// Any thread; the value belongs to the caller. Throws what encoding and decoding the type throws.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "core/codec/archive.h"
#include "core/tensor/tensor.h"

namespace troupe {

template <class T>
class Handle;
template <class T>
class ObjectRef;

namespace detail {

// Types that never share memory, or share only immutable memory.
template <class T>
inline constexpr bool shares_nothing = std::is_arithmetic_v<T> || std::is_enum_v<T> || std::is_empty_v<T>;
template <class C>
inline constexpr bool shares_nothing<std::basic_string<C>> = true;
template <class T>
inline constexpr bool shares_nothing<std::vector<T>> = shares_nothing<T>;
template <class T, std::size_t N>
inline constexpr bool shares_nothing<T[N]> = shares_nothing<T>;
template <class T>
inline constexpr bool shares_nothing<std::unique_ptr<T>> = shares_nothing<T>;
template <class T>
inline constexpr bool shares_nothing<std::optional<T>> = shares_nothing<T>;
template <class... T>
inline constexpr bool shares_nothing<std::tuple<T...>> = (shares_nothing<T> && ...);
template <class T>
inline constexpr bool shares_nothing<Handle<T>> = true;
template <class T>
inline constexpr bool shares_nothing<ObjectRef<T>> = true;

template <class T>
void own(T& value);

// Copies the value by encoding and decoding it, if it contains any shared memory.
template <class T>
void own_by_copy(T& value) {
  Writer survey = Writer::survey();
  encode(survey, value);
  if (!survey.met_shared()) return;
  Writer encoded;
  encode(encoded, value);
  Reader reader(encoded.bytes(), encoded.attachments());
  T copy{};
  decode(reader, copy);
  value = std::move(copy);
}

inline void own_parts(Tensor& tensor) { tensor = std::move(tensor).own(); }
template <class T>
void own_parts(std::vector<T>& values) {
  for (T& value : values) own(value);
}
template <class T, std::size_t N>
void own_parts(T (&values)[N]) {
  for (T& value : values) own(value);
}
template <class T>
void own_parts(std::optional<T>& value) {
  if (value) own(*value);
}
template <class T>
requires(!std::is_polymorphic_v<T> && std::is_default_constructible_v<T> &&
         std::is_move_assignable_v<T>) void own_parts(std::unique_ptr<T>& value) {
  if (value) own(*value);
}
template <class A, class B>
void own_parts(std::pair<A, B>& pair) {
  own(pair.first);
  own(pair.second);
}
template <class... T>
void own_parts(std::tuple<T...>& values) {
  std::apply([](auto&... value) { (own(value), ...); }, values);
}
template <class... T>
void own_parts(std::variant<T...>& value) {
  std::visit([](auto& held) { own(held); }, value);
}

template <class T>
void own(T& value) {
  if constexpr (shares_nothing<T>) {
    // There is nothing to copy.
  } else if constexpr (requires { own_parts(value); }) {
    own_parts(value);
  } else if constexpr (PlainAggregate<OutArchive, T>) {
    expect_stack();
    for_each_field(value, [](auto& field) { own(field); });
  } else {
    own_by_copy(value);
  }
}

}  // namespace detail
}  // namespace troupe
