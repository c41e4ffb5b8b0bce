// The names of a struct's fields and of an enum's enumerators, as far as the compiler reveals them in
// __PRETTY_FUNCTION__. They tell two builds apart whose types have the same encoding but another meaning.
//
// Pure; any thread. If the compiler reveals no names, the list of members is empty, which matches every type.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "core/codec/fields.h"

namespace troupe {

// Extracts a name such as "troupe::Tensor" from the __PRETTY_FUNCTION__ of a template with the argument T.
std::string type_in(const char* function);

}  // namespace troupe

namespace troupe::member_names {

struct Member {
  std::string name;
  std::int32_t number = 0;  // the index of a field, or the value of an enumerator
  bool operator==(const Member&) const = default;
};

struct Type {
  std::string name;
  bool is_enum = false;
  std::vector<Member> members;
  bool operator==(const Type&) const = default;
};

// The structs and enums in the text of a structure (core/codec/structure.h), by their offset in it.
using Types = std::map<std::uint32_t, Type>;

// Compares the types of two equal structures. Describes the first member that both have under different
// numbers, or returns an empty string. A member that only one side has was added, removed or renamed, which
// does not change the meaning of the others.
std::string find_conflict(const Types& first, const Types& second, std::string_view first_side,
                          std::string_view second_side);

// The encoding has a version and stores each distinct type once. decode_lists throws DecodeError, and returns
// no lists for a later version. It stores the bytes that follow the lists in `rest`.
std::string encode_lists(const std::vector<const Types*>& lists);
std::vector<Types> decode_lists(std::string_view bytes, std::string_view* rest = nullptr);

// ---- reflection ----

// These parse the results of Spelling::of.
void add_field(Type& to, std::int32_t index, std::string_view spelling);
void add_enumerators(Type& to, std::int32_t first_value, std::string_view spelling);

struct Spelling {
  template <auto... Values>
  static const char* of() {
    return __PRETTY_FUNCTION__;
  }
};

// The argument for type_in().
template <class T>
const char* spelling_of() {
  return __PRETTY_FUNCTION__;
}

// Provides the addresses of T's fields. The value is never constructed.
template <class T>
union Specimen {
  constexpr Specimen() : none() {}
  constexpr ~Specimen() {}  // NOLINT(modernize-use-equals-default): a defaulted one would be deleted
  char none;
  T value;
};
template <class T>
inline Specimen<T> specimen;

struct FieldAddress {
  const volatile void* address = nullptr;
};

struct NthAddress {
  std::size_t index;
  template <class... Field>
  constexpr FieldAddress operator()(Field&... field) const {
    const volatile void* addresses[] = {__builtin_addressof(field)...};
    return {addresses[index]};
  }
};

template <class T>
constexpr FieldAddress field_address(std::size_t index) {
  return fields_internal::apply_to_fields(specimen<T>.value, NthAddress{index});
}

template <class T, std::size_t Index>
void add_field_of(Type& to) {
  if constexpr (requires { Spelling::of<field_address<T>(Index)>(); })
    add_field(to, Index, Spelling::of<field_address<T>(Index)>());
}

template <class T, std::size_t... Index>
void add_fields_of(Type& to, std::index_sequence<Index...>) {
  (add_field_of<T, Index>(to), ...);
}

// Enumerators are found by trying every value in this range.
inline constexpr int kLowestEnumerator = -128;
inline constexpr int kHighestEnumerator = 255;

template <class E, int Value>
inline constexpr E enum_value = __builtin_bit_cast(E, static_cast<std::underlying_type_t<E>>(Value));

template <class E, int First, int... Offset>
void add_enumerators_of(Type& to, std::integer_sequence<int, Offset...>) {
  add_enumerators(to, First, Spelling::of<enum_value<E, First + Offset>...>());
}

template <class T>
void add_members(Type& to) {
  if constexpr (std::is_enum_v<T>) {
    using Limits = std::numeric_limits<std::underlying_type_t<T>>;
    constexpr int kFirst = Limits::is_signed ? kLowestEnumerator : 0;
    constexpr int kLast = Limits::digits < 8 ? static_cast<int>(Limits::max()) : kHighestEnumerator;
    add_enumerators_of<T, kFirst>(to, std::make_integer_sequence<int, kLast - kFirst + 1>());
  } else {
    add_fields_of<T>(to, std::make_index_sequence<fields_internal::FieldTypes<T>::kSize>());
  }
}

// Status codes and flags. Only snapshots look for them, because that takes long to compile.
template <class E>
void add_large_enumerators([[maybe_unused]] Type& to) {
  constexpr int kDigits = std::numeric_limits<std::underlying_type_t<E>>::digits;
  constexpr int kRangeBits = 10;
  if constexpr (kDigits > kRangeBits) {
    add_enumerators_of<E, kHighestEnumerator + 1>(
        to, std::make_integer_sequence<int, (1 << kRangeBits) - kHighestEnumerator - 1>());
    [&]<int... Bit>(std::integer_sequence<int, Bit...>) {
      (add_enumerators_of<E, (1 << (kRangeBits + Bit))>(to, std::make_integer_sequence<int, 1>()), ...);
    }(std::make_integer_sequence<int, (kDigits < 31 ? kDigits : 31) - kRangeBits>());
  }
}

template <class T>
Type of(const std::string& name) {
  Type type{name, std::is_enum_v<T>, {}};
  add_members<T>(type);
  return type;
}

}  // namespace troupe::member_names
