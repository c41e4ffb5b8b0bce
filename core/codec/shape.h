// Describes types at run time, for the layout of snapshots (core/codec/layout.h). A description covers one
// level of a type and refers to those of its parts, so each type is compiled once. Pure and thread-safe.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "core/codec/form.h"
#include "core/codec/member_names.h"

namespace troupe::codec_internal {

struct TypeFacts;

// The function that describes a type also identifies it.
using Shape = void (*)(TypeFacts&);

// Tells types apart that have the same encoding, for other languages. Snapshots do not store it.
enum class Meaning : std::uint8_t {
  none,
  text,
  complex,
  encoded_object,  // A reference to an object that holds the encoding of its referent.
  plain_object,    // A reference to an object that holds the elements of its referent as they are in memory.
};

struct TypeFacts {
  void set(Form its_form, std::uint64_t its_size, std::initializer_list<Shape> its_parts);
  void set_name(const char* spelling);  // Takes the result of member_names::spelling_of().
  void set_period(std::intmax_t numerator, std::intmax_t denominator);

  Form form = Form::custom;
  std::uint64_t size =
      0;  // The bytes of a number, the length of an array, a sequence's Keys, or 1 if versioned.
  std::vector<Shape> parts;
  member_names::Type names;
  Shape in_archive = nullptr;  // The shape by which the archives identify a struct.
  bool has_defaults = false;
  Meaning meaning = Meaning::none;
  Shape referent = nullptr;
};

// Finding enumerators takes long to compile, so the archives, which calls use too, leave them out.
template <class T, bool WithEnumerators>
void describe(TypeFacts& facts);

template <class T, bool WithEnumerators>
inline constexpr Shape kPartShape = &describe<T, WithEnumerators || std::is_arithmetic_v<T>>;

template <bool WithEnumerators, class... Part>
void describe_parts(TypeFacts& facts, Form form, std::uint64_t size, TypeList<Part...>) {
  facts.set(form, size, {kPartShape<std::remove_cvref_t<Part>, WithEnumerators>...});
}

// It looks at the arguments of a template first, because its size would instantiate it.
template <class T>
struct Completeness {
  static constexpr bool kHolds = std::is_void_v<T> || requires { sizeof(T); };
};
template <template <class...> class Template, class... Argument>
struct Completeness<Template<Argument...>> {
  static constexpr bool kHolds = requires {
    requires(Completeness<Argument>::kHolds && ...);
    sizeof(Template<Argument...>);
  };
};
template <class T, std::size_t N>
struct Completeness<std::array<T, N>> : Completeness<T> {};

// A file may pass on an object reference whose referent it has only declared.
template <class T>
concept RefersToIncompleteType = requires { requires !Completeness<typename T::Referent>::kHolds; };

template <class T, bool WithEnumerators>
void describe(TypeFacts& facts) {
  using Is = Encoding<T>;
  if constexpr (std::is_arithmetic_v<T>) {
    facts.set(Is::kForm, sizeof(T), {});
  } else if constexpr (Is::kForm != Form::custom) {
    describe_parts<WithEnumerators>(facts, Is::kForm, Is::kLength, typename Is::Parts());
  } else if constexpr (RefersToIncompleteType<T>) {
    facts.names.name = "a reference to an incomplete type";
  } else if constexpr (requires { facts.names.name = T::structure(); }) {
    facts.set(Form::custom, IsVersioned<T>, {});
    facts.names.name = T::structure();
  } else {
    facts.set(Form::custom, IsVersioned<T>, {});
    facts.set_name(member_names::spelling_of<T>());
  }

  if constexpr (Is::kForm == Form::duration) {
    facts.set_period(T::period::num, T::period::den);
  } else if constexpr (Is::kForm == Form::enumeration) {
    facts.set_name(member_names::spelling_of<T>());
    if constexpr (WithEnumerators && !std::is_same_v<T, std::byte>) {
      member_names::add_members<T>(facts.names);
      member_names::add_large_enumerators<T>(facts.names);
    }
  } else if constexpr (Is::kForm == Form::structure) {
    facts.set_name(member_names::spelling_of<T>());
    if constexpr (Is::Parts::kSize > 0) member_names::add_members<T>(facts.names);
    facts.in_archive = &describe<T, false>;
    facts.has_defaults = std::is_default_constructible_v<T>;
  } else if constexpr (Is::kForm == Form::sequence) {
    if constexpr (rare_types::Path<T> || requires { typename T::traits_type; }) facts.meaning = Meaning::text;
  } else if constexpr (rare_types::Complex<T>) {
    facts.meaning = Meaning::complex;
  } else if constexpr (!RefersToIncompleteType<T> && requires { T::object_meaning(); }) {
    facts.meaning = T::object_meaning();
    facts.referent = kPartShape<typename T::Referent, WithEnumerators>;
  }
}

// A method's types, for callers and actors in other languages (core/codec/signature.h).
struct MethodType {
  std::string_view name;
  Shape parameters;  // A tuple.
  Shape result;      // The empty tuple stands for void.
  bool streams;
};

}  // namespace troupe::codec_internal
