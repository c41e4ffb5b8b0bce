// Finds out which serialization functions a type has, and whether it declares or only inherits them.
//
// Pure, and evaluated by the compiler. Only g++ reveals base classes, so other compilers notice an inherited
// member function, but not a free function for a base class.
#pragma once

#include <cereal/cereal.hpp>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <type_traits>

#include "core/codec/fields.h"

namespace troupe {

class InArchive;
class OutArchive;

// No function is written for this archive, so it finds those that a type has for all archives.
class ProbeArchive : public cereal::OutputArchive<ProbeArchive, cereal::AllowEmptyClassElision> {
 public:
  ProbeArchive() = delete;
};

namespace codec_internal {

using fields_internal::TypeList;
namespace traits = cereal::traits;

template <class T, class Archive = OutArchive>
concept HasMemberSerializer =
    traits::has_member_serialize<T, Archive>::value || traits::has_member_save<T, Archive>::value ||
    traits::has_member_save_minimal<T, Archive>::value ||
    traits::has_member_versioned_serialize<T, Archive>::value ||
    traits::has_member_versioned_save<T, Archive>::value ||
    traits::has_member_versioned_save_minimal<T, Archive>::value;

template <class T, class Archive>
concept HasVersionedFreeSerializer = traits::has_non_member_versioned_serialize<T, Archive>::value ||
                                     traits::has_non_member_versioned_save<T, Archive>::value ||
                                     traits::has_non_member_versioned_save_minimal<T, Archive>::value;

template <class T, class Archive>
concept HasFreeSerializer =
    traits::has_non_member_serialize<T, Archive>::value || traits::has_non_member_save<T, Archive>::value ||
    traits::has_non_member_save_minimal<T, Archive>::value || HasVersionedFreeSerializer<T, Archive>;

template <class T, class Archive = OutArchive>
concept IsVersioned =
    traits::has_member_versioned_serialize<T, Archive>::value ||
    traits::has_member_versioned_save<T, Archive>::value ||
    traits::has_member_versioned_save_minimal<T, Archive>::value || HasVersionedFreeSerializer<T, Archive>;

}  // namespace codec_internal

template <class T>
inline constexpr bool brings_serialization =
    codec_internal::HasMemberSerializer<T> || codec_internal::HasFreeSerializer<T, ProbeArchive>;

template <class Archive>
inline constexpr bool is_our_archive =
    std::is_same_v<Archive, OutArchive> || std::is_same_v<Archive, InArchive>;

template <class Archive, class T>
concept PlainAggregate = is_our_archive<Archive> && std::is_aggregate_v<T> && !std::is_array_v<T> &&
                         !std::is_empty_v<T> && !std::is_union_v<T> && !brings_serialization<T>;

namespace codec_internal {

// The result of the function that serializes plain aggregates.
struct FieldByField {};

// A program may also overload serialize() for Troupe's archives alone.
template <class T, class Archive = OutArchive>
concept PlainStruct = PlainAggregate<Archive, T> && requires(Archive& archive, T& value) {
  { CEREAL_SERIALIZE_FUNCTION_NAME(archive, value) } -> std::same_as<FieldByField>;
};

template <class T>
concept Serializable = traits::is_output_serializable<T, OutArchive>::value;

// These overloads match every type exactly. They win against a function for a base class, lose against one
// for the type itself, and tie with cereal's functions for all pointers, enums and maps.
namespace rivals {

struct Won {};
struct Version {
  template <class Number>
  operator Number() const;
};

template <class A, class T>
Won CEREAL_SERIALIZE_FUNCTION_NAME(A&, T&);
template <class A, class T>
Won CEREAL_SERIALIZE_FUNCTION_NAME(A&, T*&);
template <class A, class T>
Won CEREAL_SERIALIZE_FUNCTION_NAME(A&, T&, std::uint32_t);
template <class A, class T>
Won CEREAL_SAVE_FUNCTION_NAME(A&, const T&);
template <class A, template <class...> class Map, class... P, class = typename Map<P...>::mapped_type>
Won CEREAL_SAVE_FUNCTION_NAME(A&, const Map<P...>&);
template <class A, class T>
Won CEREAL_SAVE_FUNCTION_NAME(A&, const T&, std::uint32_t);
template <class A, class T>
Won CEREAL_SAVE_MINIMAL_FUNCTION_NAME(const A&, const T&);
template <class A, class T>
Won CEREAL_SAVE_MINIMAL_FUNCTION_NAME(const A&, const T&, std::uint32_t);

template <class R>
concept Lost = !std::is_same_v<R, Won>;

template <class T, class A, class... V>
concept OneLoses = requires(A& a, T& value, V... v) {
  { CEREAL_SERIALIZE_FUNCTION_NAME(a, value, v...) } -> Lost;
} || requires(A& a, const T& value, V... v) {
  { CEREAL_SAVE_FUNCTION_NAME(a, value, v...) } -> Lost;
} || requires(const A& a, const T& value, V... v) {
  { CEREAL_SAVE_MINIMAL_FUNCTION_NAME(a, value, v...) } -> Lost;
};

template <class T, class A, class... V>
concept AllWin = requires(A& a, T& value, const T& constant, V... v) {
  { CEREAL_SERIALIZE_FUNCTION_NAME(a, value, v...) } -> std::same_as<Won>;
  { CEREAL_SAVE_FUNCTION_NAME(a, constant, v...) } -> std::same_as<Won>;
  { CEREAL_SAVE_MINIMAL_FUNCTION_NAME(a, constant, v...) } -> std::same_as<Won>;
};

}  // namespace rivals

// A free function names this type.
template <class T>
concept HasDedicatedSerializer =
    rivals::OneLoses<T, OutArchive> || rivals::OneLoses<T, OutArchive, rivals::Version>;

template <class T>
concept MapLike = requires { typename T::mapped_type; };

// A free function takes this type without converting it to a base class.
template <class T>
concept DeclaresFreeSerializer =
    HasDedicatedSerializer<T> ||
    (!MapLike<T> && !(rivals::AllWin<T, OutArchive> && rivals::AllWin<T, OutArchive, rivals::Version>));

template <class T, bool = std::is_class_v<T>>
struct Bases {
  using Direct = TypeList<>;
};
#ifndef __clang__
template <class T>
struct Bases<T, true> {
  using Direct = TypeList<__direct_bases(T)...>;
};
#endif

// Serialization functions are often private, with cereal::access as a friend. A specialization of one of its
// members (see below) therefore creates the lambda that inspects them, and publishes it as this friend.
struct Insider {
  friend auto member_inspector(Insider);
  void CEREAL_SERIALIZE_FUNCTION_NAME(Insider&);
};
template <class Lambda>
struct Publish {
  friend auto member_inspector(Insider) { return Lambda(); }
};

template <class Member, class Class>
std::type_identity<Class> class_of(Member Class::*);

}  // namespace codec_internal
}  // namespace troupe

// NOLINTBEGIN(bugprone-macro-parentheses): the argument is the name of a member.
#define TROUPE_RETURN_CLASS_OF(name)                                           \
  if constexpr (requires { class_of(&T::template name<troupe::OutArchive>); }) \
    return decltype(class_of(&T::template name<troupe::OutArchive>))();        \
  else if constexpr (requires(troupe::OutArchive& archive, T& value) {         \
                       class_of(&T::name);                                     \
                       value.name(archive);                                    \
                     })                                                        \
    return decltype(class_of(&T::name))();                                     \
  else
// NOLINTEND(bugprone-macro-parentheses)

template <>
inline void cereal::access::member_serialize(troupe::codec_internal::Insider&,
                                             troupe::codec_internal::Insider&) {
  using troupe::codec_internal::class_of;
  // Returns the class that declares T's serialization function, or T if that is overloaded.
  [[maybe_unused]] auto inspect = []<class T>(std::type_identity<T> self) {
    // clang-format off
    TROUPE_RETURN_CLASS_OF(CEREAL_SERIALIZE_FUNCTION_NAME)
    TROUPE_RETURN_CLASS_OF(CEREAL_SAVE_FUNCTION_NAME)
    TROUPE_RETURN_CLASS_OF(CEREAL_SAVE_MINIMAL_FUNCTION_NAME)
    return self;
    // clang-format on
  };
  static_cast<void>(troupe::codec_internal::Publish<decltype(inspect)>());
}

#undef TROUPE_RETURN_CLASS_OF

namespace troupe::codec_internal {

// A base class that is told the derived class can serialize its members.
template <class Base, class Derived>
inline constexpr bool knows_derived = false;
template <template <class...> class Base, class... Argument, class Derived>
inline constexpr bool knows_derived<Base<Argument...>, Derived> = (std::is_same_v<Argument, Derived> || ...);

template <class T>
auto first_serializable(TypeList<>) {
  return std::type_identity<T>();
}
template <class T, class Base, class... Others>
auto first_serializable(TypeList<Base, Others...>) {
  if constexpr (Serializable<Base>)
    return std::type_identity<Base>();
  else
    return first_serializable<T>(TypeList<Others...>());
}

template <class T>
auto find_serialized_class() {
  using Direct = typename Bases<T>::Direct;
  if constexpr (HasMemberSerializer<T>) {
    using Late = std::enable_if_t<HasMemberSerializer<T>, Insider>;  // For tools that skip function bodies.
    using Owner = typename decltype(member_inspector(Late())(std::type_identity<T>()))::type;
    return std::type_identity<std::conditional_t<knows_derived<Owner, T>, T, Owner>>();
  } else if constexpr (Direct::kSize == 0) {
    return std::type_identity<T>();
  } else if constexpr (DeclaresFreeSerializer<T> || !Serializable<T>) {
    return std::type_identity<T>();
  } else {
    return first_serializable<T>(Direct());
  }
}

// The class whose serialization is used for T: either T or one of its bases.
template <class T>
using SerializedClass = typename decltype(find_serialized_class<T>())::type;

// A member that follows T starts in T's tail padding, if a derived class may use that.
template <class T, bool = std::is_final_v<T>>
struct Followed : T {
  char troupe_next;
};
template <class T>
struct Followed<T, true> {
  [[no_unique_address]] T value;
  char troupe_next;
};

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Winvalid-offsetof"
template <class T>
inline constexpr std::size_t kDataSize =
    offsetof(Followed<T>, troupe_next) - (std::is_polymorphic_v<T> ? sizeof(void*) : 0);
#pragma GCC diagnostic pop

template <class Derived, class Base>
concept AddsData = !std::is_same_v<Derived, Base> && (kDataSize<Derived> > kDataSize<Base>);

}  // namespace troupe::codec_internal
