// The compile errors for types whose values would not arrive equal. The archives ask accepts() about every
// type that they meet, also inside custom serialization, so calls, objects, streams and snapshots agree.
//
// Pure, and evaluated by the compiler.
#pragma once

#include <cereal/cereal.hpp>
#include <type_traits>

#include "core/codec/form.h"

// Declares a function template whose use is an error. Unlike a static_assert, the line of that error has both
// the template arguments and the advice.
#define TROUPE_REFUSAL(name, advice) \
  __attribute__((unavailable(advice))) constexpr bool name() { return false; }

namespace troupe::cannot_send {

template <class Type>
TROUPE_REFUSAL(pointer,
               "an address has no meaning in another process: use the value, a smart pointer or an index")
template <class Type>
TROUPE_REFUSAL(
    view,
    "a view or reference does not own its data: use a type that does, such as std::string or std::vector")
template <class Type>
TROUPE_REFUSAL(callable,
               "a std::function or a lambda with captures cannot be serialized: pass its data, or use a "
               "troupe::ActorCallback")
template <class Type>
TROUPE_REFUSAL(without_serialization,
               "the type has no serialization: define `template <class A> void serialize(A& archive)` for "
               "it, or include its header from <cereal/types>")
template <class Type>
TROUPE_REFUSAL(with_conflicting_serialization,
               "the type has several serialization functions, which may be inherited: keep one kind, or "
               "select it with CEREAL_SPECIALIZE_FOR_ALL_ARCHIVES")
template <class Type, class Base>
TROUPE_REFUSAL(with_inherited_serialization,
               "the type inherits the serialization of its base class and would lose its own members: define "
               "`template <class A> void serialize(A& archive)` for it, or make the base class a member")
template <class Type>
TROUPE_REFUSAL(with_base_class,
               "a struct with a base class is not serialized automatically: define `template <class A> void "
               "serialize(A& archive)` for it, or make the base class a member")
template <class Type>
TROUPE_REFUSAL(with_too_many_fields,
               "a struct with a C array can have at most 12 fields and 512 elements: use std::array, or "
               "define `template <class A> void serialize(A& archive)`")
template <class Type>
TROUPE_REFUSAL(with_union,
               "the active member of a union is unknown: use std::variant, or define `template <class A> "
               "void serialize(A& archive)`")
template <class Type>
TROUPE_REFUSAL(with_bit_field,
               "a bit-field or a packed field is not serialized automatically: use ordinary fields, or "
               "define save() and load()")
template <class Type, class Function>
TROUPE_REFUSAL(with_state,
               "the state of a comparator, hasher or deleter is not sent: use one without data members, or "
               "send the elements in a std::vector")
template <class Type>
TROUPE_REFUSAL(of_unknown_size,
               "a smart pointer to an array or to void does not know its size: use std::vector")
template <class Type, class Member>
TROUPE_REFUSAL(with_const_member, "a const member cannot be received: remove the const")
template <class Type>
TROUPE_REFUSAL(
    without_default_constructor,
    "the type needs a default constructor to be received: add one, and replace members that are references")

}  // namespace troupe::cannot_send

namespace troupe::codec_internal {

template <class T, class Archive>
constexpr bool accepts();

// Whether a value can be created for decode() to fill in.
template <class T>
constexpr bool can_create() {
  if constexpr (std::is_default_constructible_v<T>)
    return true;
  else if constexpr (accepts<std::remove_cv_t<T>, OutArchive>())
    return cannot_send::without_default_constructor<T>();
  else
    return false;
}

template <class T, class Function>
constexpr bool is_stateless() {
  if constexpr (std::is_empty_v<Function>)
    return true;
  else
    return cannot_send::with_state<T, Function>();
}

// cereal sends the elements of a container, and the receiver recreates these functions.
template <class T>
constexpr bool has_no_hidden_state() {
  if constexpr (requires { typename T::key_compare; })
    return is_stateless<T, typename T::key_compare>();
  else if constexpr (requires {
                       typename T::hasher;
                       typename T::key_equal;
                     })
    return is_stateless<T, typename T::hasher>() && is_stateless<T, typename T::key_equal>();
  else if constexpr (requires { typename T::deleter_type; })
    return is_stateless<T, typename T::deleter_type>();
  else
    return true;
}

// NOLINTBEGIN(bugprone-branch-clone): the order of the conditions matters.
template <class T, Form F, class Part>
constexpr bool can_receive_part() {
  if constexpr (F == Form::unique_pointer || F == Form::shared_pointer || F == Form::custom)
    return true;  // cereal has its own ways to construct these.
  else if constexpr (std::is_const_v<Part> && !std::is_empty_v<Part>)
    return cannot_send::with_const_member<T, Part>();
  else if constexpr (F == Form::sequence || F == Form::optional || F == Form::variant)
    return can_create<Part>();
  else
    return true;
}

template <class T, class Archive, class... Part>
constexpr bool accepts_parts(TypeList<Part...>) {
  constexpr Form kForm = Encoding<T>::kForm;
  if constexpr (((std::is_void_v<Part> || std::is_unbounded_array_v<Part>) || ...))
    return cannot_send::of_unknown_size<T>();
  else if constexpr (std::is_same_v<Archive, InArchive>)
    return (can_receive_part<T, kForm, Part>() && ...);
  else
    return true;
}

template <class T>
constexpr bool refuse_struct() {
  constexpr Obstacle kObstacle = find_obstacle<T>();
  if constexpr (kObstacle == Obstacle::base_class)
    return cannot_send::with_base_class<T>();
  else if constexpr (kObstacle == Obstacle::too_many_fields)
    return cannot_send::with_too_many_fields<T>();
  else if constexpr (kObstacle == Obstacle::union_member)
    return cannot_send::with_union<T>();
  else
    return cannot_send::with_bit_field<T>();
}

template <class T>
concept LooksLikeView = std::is_trivially_copyable_v<T> &&(
    requires(T& value) { value.begin(); } || requires(T & value) { *value; } ||
    requires(T & value) { static_cast<typename T::type&>(value); });

template <class T>
constexpr bool refuse_class() {
  if constexpr (traits::detail::count_output_serializers<T, OutArchive>::value > 1)
    return cannot_send::with_conflicting_serialization<T>();
  else if constexpr (std::is_union_v<T>)
    return cannot_send::with_union<T>();
  else if constexpr (LooksLikeView<T>)
    return cannot_send::view<T>();
  else if constexpr (requires { &T::operator(); })
    return cannot_send::callable<T>();
  else
    return cannot_send::without_serialization<T>();
}

template <class T, class Archive>
concept SerializableWith =
    (std::is_same_v<Archive, OutArchive> && Serializable<T>) ||
    (std::is_same_v<Archive, InArchive> && traits::is_input_serializable<T, Archive>::value);

// cereal's wrappers, whose contents the archive meets next.
template <class T>
concept Wrapper = std::is_base_of_v<cereal::detail::NameValuePairCore, T> ||
                  std::is_base_of_v<cereal::detail::DeferredDataCore, T>;

// Returns true, or causes a compile error. It decides about T itself, whose parts get their own turn.
template <class T, class Archive>
constexpr bool accepts() {
  if constexpr (std::is_arithmetic_v<T> || std::is_enum_v<T> || Wrapper<T>) {
    return true;
  } else if constexpr (std::is_base_of_v<traits::detail::BaseCastBase, T>) {
    return accepts<std::remove_cvref_t<decltype(*T::base_ptr)>, Archive>();
  } else if constexpr (std::is_scalar_v<T> || std::is_function_v<T>) {
    if constexpr (HasDedicatedSerializer<T>)
      return true;
    else
      return cannot_send::pointer<T>();
  } else if constexpr (IsStandard<T>) {
    return has_no_hidden_state<T>() && accepts_parts<T, Archive>(typename Standard<T>::Parts());
  } else if constexpr (PlainStruct<T>) {
    if constexpr (is_enumerable_struct<T>())
      return accepts_parts<T, Archive>(typename Encoding<T>::Parts());
    else
      return refuse_struct<T>();
  } else if constexpr (!SerializableWith<T, Archive>) {
    if constexpr (std::is_empty_v<T>)
      return true;
    else
      return refuse_class<T>();
  } else if constexpr (AddsData<T, SerializedClass<T>>) {
    return cannot_send::with_inherited_serialization<T, SerializedClass<T>>();
  } else if constexpr (!std::is_same_v<T, SerializedClass<T>>) {
    return accepts<SerializedClass<T>, Archive>();
  } else if constexpr (MapLike<T> && !HasMemberSerializer<T> && !HasDedicatedSerializer<T>) {
    return has_no_hidden_state<T>();  // cereal serializes any class template with a mapped_type.
  } else {
    return true;
  }
}
// NOLINTEND(bugprone-branch-clone)

}  // namespace troupe::codec_internal
