// Classifies a type by its encoding, and lists the types of its parts. Everything that walks a type uses this
// one classification: the compile errors, put() of a vector, same-process calls and the layout of snapshots.
//
// Pure, and evaluated by the compiler.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <stack>
#include <string>
#include <tuple>
#include <type_traits>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <variant>
#include <vector>

#include "core/codec/fields.h"
#include "core/codec/rare_types.h"
#include "core/codec/serializers.h"

namespace troupe::codec_internal {

// The values are stored in layouts.
enum class Form : std::uint8_t {
  boolean,
  signed_integer,
  unsigned_integer,
  floating_point,
  // The encoding of these five consists of their parts alone.
  enumeration,
  duration,
  structure,
  tuple,
  array,
  sequence,        // A 64-bit count, then the elements.
  optional,        // A byte that is 0 if the value follows.
  variant,         // A 32-bit index, then the value.
  unique_pointer,  // A byte that is 1 if the value follows.
  shared_pointer,  // A 32-bit number whose highest bit is set if the value follows.
  custom,          // Only the type's own functions know the encoding, or it has none.
};

template <Form F, class... Part>
struct Composed {
  static constexpr Form kForm = F;
  using Parts = TypeList<Part...>;
  static constexpr std::size_t kLength = 0;
};
template <class Element, std::size_t Length>
struct Repeated : Composed<Form::array, Element> {
  static constexpr std::size_t kLength = Length;
};
// In place of a length, a sequence states how it rearranges its elements. A later value keeps less.
enum class Keys : std::uint8_t { none, equal_allowed, unique };
template <Keys K, class... Part>
struct Keyed : Composed<Form::sequence, Part...> {
  static constexpr auto kLength = static_cast<std::size_t>(K);
};
// cereal writes the name of the dynamic type, and uses that type's functions.
template <Form F, class T>
using Pointer = Composed<std::is_polymorphic_v<T> ? Form::custom : F, T>;

// The standard types.
template <class T>
struct Standard {};
template <class T, std::size_t N>
struct Standard<T[N]> : Repeated<T, N> {};
template <class T, std::size_t N>
struct Standard<std::array<T, N>> : Repeated<T, N> {};
template <rare_types::Complex T>
struct Standard<T> : Repeated<typename T::value_type, 2> {};
template <rare_types::Bitset T>
struct Standard<T> : Composed<Form::custom> {};
template <class C, class... Rest>
struct Standard<std::basic_string<C, Rest...>> : Composed<Form::sequence, C> {};
template <rare_types::Path T>
struct Standard<T> : Composed<Form::sequence, typename T::value_type> {};
template <class T, class A>
struct Standard<std::vector<T, A>> : Composed<Form::sequence, T> {};
template <class T, class A>
struct Standard<std::deque<T, A>> : Composed<Form::sequence, T> {};
template <rare_types::List T>
struct Standard<T> : Composed<Form::sequence, typename T::value_type> {};
template <class T, class... Rest>
struct Standard<std::set<T, Rest...>> : Keyed<Keys::unique, T> {};
template <class T, class... Rest>
struct Standard<std::multiset<T, Rest...>> : Keyed<Keys::equal_allowed, T> {};
template <class T, class... Rest>
struct Standard<std::unordered_set<T, Rest...>> : Keyed<Keys::unique, T> {};
template <class T, class... Rest>
struct Standard<std::unordered_multiset<T, Rest...>> : Keyed<Keys::equal_allowed, T> {};
// A map's parts are the key and the value of each entry.
template <class K, class V, class... Rest>
struct Standard<std::map<K, V, Rest...>> : Keyed<Keys::unique, K, V> {};
template <class K, class V, class... Rest>
struct Standard<std::multimap<K, V, Rest...>> : Keyed<Keys::equal_allowed, K, V> {};
template <class K, class V, class... Rest>
struct Standard<std::unordered_map<K, V, Rest...>> : Keyed<Keys::unique, K, V> {};
template <class K, class V, class... Rest>
struct Standard<std::unordered_multimap<K, V, Rest...>> : Keyed<Keys::equal_allowed, K, V> {};
template <class T, class Container>
struct Standard<std::stack<T, Container>> : Composed<Form::tuple, Container> {};
template <template <class, class> class Q, class T, class Container>
  requires rare_types::Queue<Q<T, Container>>
struct Standard<Q<T, Container>> : Composed<Form::tuple, Container> {};
template <template <class, class, class> class Q, class T, class Container, class Compare>
  requires rare_types::Queue<Q<T, Container, Compare>> &&
           std::is_same_v<typename Q<T, Container, Compare>::value_compare, Compare>
struct Standard<Q<T, Container, Compare>> : Composed<Form::tuple, Compare, Container> {};
template <class A, class B>
struct Standard<std::pair<A, B>> : Composed<Form::tuple, A, B> {};
template <class... T>
struct Standard<std::tuple<T...>> : Composed<Form::tuple, T...> {};
template <>
struct Standard<std::monostate> : Composed<Form::tuple> {};
template <class T>
struct Standard<std::less<T>> : Composed<Form::structure> {};
template <class T>
struct Standard<std::optional<T>> : Composed<Form::optional, T> {};
template <class... T>
struct Standard<std::variant<T...>> : Composed<Form::variant, T...> {};
template <class T, class Deleter>
struct Standard<std::unique_ptr<T, Deleter>> : Pointer<Form::unique_pointer, T> {};
template <class T>
struct Standard<std::shared_ptr<T>> : Pointer<Form::shared_pointer, T> {};
template <class T>
struct Standard<std::weak_ptr<T>> : Pointer<Form::shared_pointer, T> {};
template <class Count, class Period>
struct Standard<std::chrono::duration<Count, Period>> : Composed<Form::duration, Count> {};
template <class Clock, class Duration>
struct Standard<std::chrono::time_point<Clock, Duration>> : Composed<Form::tuple, Duration> {};

template <class T>
concept IsStandard = requires { Standard<T>::kForm; };

template <class T>
inline constexpr bool is_weak_pointer = false;
template <class T>
inline constexpr bool is_weak_pointer<std::weak_ptr<T>> = true;

#if __has_builtin(__builtin_structured_binding_size)
// Only an anonymous union prevents the structured binding of an aggregate without base classes.
template <class T>
constexpr bool has_anonymous_union() {
  return !requires { __builtin_structured_binding_size(T); };
}
#else
// Initializes any field. Older compilers cannot initialize an anonymous union from a reference.
struct AnyOrUnion {
  template <class T>
    requires(!std::is_union_v<T>)
  operator T&() const noexcept;
  template <class T>
    requires std::is_union_v<T>
  operator T() const noexcept;
};

// The count of initializers stops at an anonymous union, which prevents the enumeration of the fields.
template <class T>
constexpr bool has_anonymous_union() {
  if constexpr (std::is_copy_constructible_v<T>)
    return fields_internal::takes<T, AnyOrUnion>(
        std::make_index_sequence<fields_internal::initializers<T>() + 1>());
  else
    return false;
}
#endif

// What prevents the enumeration of a plain struct's fields.
enum class Obstacle { none, base_class, too_many_fields, union_member, bit_field };

// A bit-field is no obstacle if `Value` is const.
template <class Value>
constexpr Obstacle find_obstacle() {
  using T = std::remove_const_t<Value>;
  if constexpr (Bases<T>::Direct::kSize > 0)
    return Obstacle::base_class;
  else if constexpr (!fields_internal::is_within_limits<T>())
    return Obstacle::too_many_fields;
  else if constexpr (has_anonymous_union<T>())
    return Obstacle::union_member;
  else if constexpr (std::is_same_v<fields_internal::FieldTypes<Value>, fields_internal::Unreferable>)
    return Obstacle::bit_field;
  else
    return Obstacle::none;
}

template <class T>
constexpr bool is_enumerable_struct() {
  if constexpr (PlainAggregate<OutArchive, T>)
    return find_obstacle<T>() == Obstacle::none;
  else
    return false;
}

template <class... Field>
Composed<Form::structure, Field...> structure_of(TypeList<Field...>);

// NOLINTBEGIN(bugprone-branch-clone): the order of the conditions matters.
template <class T>
constexpr auto classify() {
  if constexpr (std::is_same_v<T, bool>) {
    return Composed<Form::boolean>();
  } else if constexpr (std::is_arithmetic_v<T>) {
    constexpr Form kInteger = std::is_signed_v<T> ? Form::signed_integer : Form::unsigned_integer;
    return Composed<(std::is_floating_point_v<T> ? Form::floating_point : kInteger)>();
  } else if constexpr (std::is_enum_v<T>) {
    return Composed<(HasDedicatedSerializer<T> ? Form::custom : Form::enumeration),
                    std::underlying_type_t<T>>();
  } else if constexpr (IsStandard<T>) {
    return Standard<T>();
  } else if constexpr (!std::is_class_v<T>) {
    return Composed<Form::custom>();
  } else if constexpr (PlainStruct<T>) {
    if constexpr (is_enumerable_struct<T>())
      return decltype(structure_of(fields_internal::FieldTypes<T>()))();
    else
      return Composed<Form::custom>();
  } else if constexpr (!Serializable<T>) {
    return Composed<(std::is_empty_v<T> ? Form::structure : Form::custom)>();
  } else if constexpr (IsStandard<SerializedClass<T>>) {
    return Standard<SerializedClass<T>>();
  } else {
    return Composed<Form::custom>();
  }
}
// NOLINTEND(bugprone-branch-clone)

// Has kForm, Parts and, for an array, kLength.
template <class T>
using Encoding = decltype(classify<std::remove_cvref_t<T>>());

}  // namespace troupe::codec_internal
