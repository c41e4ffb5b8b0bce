// Decides whether the bytes of a value in memory can stand for the value in another process.
//
// Pure, and evaluated by the compiler.
#pragma once

#include <type_traits>

#include "core/codec/archive.h"

namespace troupe::codec_internal {

template <class T>
struct BytesOf {
  unsigned char bytes[sizeof(T)];
};

// A constant expression cannot bit_cast to a type that contains a pointer, a reference or a union.
template <class T>
concept ConstantFromBytes =
    requires { typename std::bool_constant<(static_cast<void>(__builtin_bit_cast(T, BytesOf<T>{})), true)>; };

// A class without a constexpr constructor cannot be examined in that way, so its alignment must tell.
template <class T>
concept ProvablyWithoutAddresses =
    ConstantFromBytes<T> || (!__is_literal_type(T) && alignof(T) < alignof(void*));

template <class T>
constexpr bool is_flat();

template <class... Part>
constexpr bool are_flat(TypeList<Part...>) {
  return (!std::is_reference_v<Part> && ...) && (is_flat<std::remove_cvref_t<Part>>() && ...);
}

template <class T>
constexpr bool is_flat_struct() {
  if constexpr (!std::is_default_constructible_v<T>)  // It may have a reference, which looks like a field.
    if (!ProvablyWithoutAddresses<T>) return false;
  if constexpr (find_obstacle<const T>() == Obstacle::none)
    return are_flat(fields_internal::FieldTypes<const T>());
  else
    return ProvablyWithoutAddresses<T>;
}

// NOLINTBEGIN(bugprone-branch-clone): the order of the conditions matters.
// False if any part has custom serialization or may hold an address.
template <class T>
constexpr bool is_flat() {
  if constexpr (!std::is_trivially_copyable_v<T>)
    return false;
  else if constexpr (std::is_arithmetic_v<T> || std::is_enum_v<T>)
    return Encoding<T>::kForm != Form::custom;
  else if constexpr (IsStandard<T>)
    return are_flat(typename Standard<T>::Parts());
  else if constexpr (PlainStruct<T>)
    return is_flat_struct<T>();
  else if constexpr (!Serializable<T>)
    return ProvablyWithoutAddresses<T>;
  else if constexpr (IsStandard<SerializedClass<T>> && !AddsData<T, SerializedClass<T>>)
    return is_flat<SerializedClass<T>>();
  else
    return false;
}
// NOLINTEND(bugprone-branch-clone)

}  // namespace troupe::codec_internal
