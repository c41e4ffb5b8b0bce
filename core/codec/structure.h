// Describes a type's encoding as text, such as "{text: int64}" or "(int32, [float32])". Two builds of a
// program compare these before they exchange data, and errors show them if they differ.
//
// Numbers, strings, standard containers and plain aggregates are described recursively. A type with custom
// serialization is identified only by name, and must handle its own versioning. Pure and thread-safe.
#pragma once

#include <algorithm>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "core/codec/archive.h"
#include "core/codec/member_names.h"

namespace troupe {

class Structure {
 public:
  // Returns the descriptions of several types, separated by commas.
  template <class... T>
  static std::string of() {
    Structure made;
    made.list<false, T...>();
    return std::move(made.text_);
  }
  // The names of the fields and enumerators in that text. Only code that calls this pays for compiling them.
  template <class... T>
  static member_names::Types names_of() {
    Structure made;
    made.list<true, T...>();
    return std::move(made.names_);
  }

 private:
  template <class T>
  static constexpr char tag = 0;

  template <bool Named, class... T>
  void list() {
    [[maybe_unused]] bool first = true;
    ((text_ += std::exchange(first, false) ? "" : ", ", add<Named, T>()), ...);
  }
  template <bool Named, class T>
  void enclosed(const char* before, const char* after) {
    text_ += before;
    add<Named, T>();
    text_ += after;
  }

  template <bool Named, class T>
  void add() {
    if constexpr (std::is_same_v<T, bool>) {
      text_ += "bool";
    } else if constexpr (std::is_void_v<T>) {
      text_ += "nothing";
    } else if constexpr (std::is_enum_v<T>) {
      if constexpr (Named && !std::is_same_v<T, std::byte>) note_names<T>();
      add<Named, std::underlying_type_t<T>>();
    } else if constexpr (std::is_arithmetic_v<T>) {
      text_ += std::is_floating_point_v<T> ? "float" : std::is_signed_v<T> ? "int" : "uint";
      text_ += std::to_string(8 * sizeof(T));
    } else if constexpr (std::is_array_v<T>) {
      enclosed<Named, std::remove_extent_t<T>>("[", (" x " + std::to_string(std::extent_v<T>) + "]").c_str());
    } else if constexpr (Named && requires {
                           T::structure();
                           typename T::Referent;
                         }) {
      text_ += T::structure();
      // Its text ends with that of the type to which it refers.
      text_.resize(text_.size() - of<typename T::Referent>().size());
      add<Named, typename T::Referent>();
    } else if constexpr (requires { T::structure(); }) {
      text_ += T::structure();
    } else {
      add_class<Named, T>();
    }
  }

  template <bool Named, class T>
  void add_class() {
    if constexpr (requires { typename T::traits_type; }) {
      text_ += sizeof(typename T::value_type) == 1 ? "text" : "wide text";
    } else if constexpr (requires { typename T::mapped_type; }) {
      enclosed<Named, typename T::key_type>("{", ": ");
      enclosed<Named, typename T::mapped_type>("", "}");
    } else if constexpr (requires {
                           typename T::value_type;
                           std::tuple_size<T>::value;
                         }) {
      enclosed<Named, typename T::value_type>("[",
                                              (" x " + std::to_string(std::tuple_size_v<T>) + "]").c_str());
    } else if constexpr (requires { std::tuple_size<T>::value; }) {
      text_ += "(";
      [this]<std::size_t... I>(std::index_sequence<I...>) {
        list<Named, std::tuple_element_t<I, T>...>();
      }(std::make_index_sequence<std::tuple_size_v<T>>{});
      text_ += ")";
    } else if constexpr (requires { std::variant_size<T>::value; }) {
      text_ += "one of (";
      [this]<std::size_t... I>(std::index_sequence<I...>) {
        list<Named, std::variant_alternative_t<I, T>...>();
      }(std::make_index_sequence<std::variant_size_v<T>>{});
      text_ += ")";
    } else if constexpr (requires(T value) {
                           value.has_value();
                           typename T::value_type;
                         }) {
      enclosed<Named, typename T::value_type>("", " or nothing");
    } else if constexpr (requires { typename T::element_type; }) {
      enclosed<Named, typename T::element_type>("pointer to ", "");
    } else if constexpr (requires { typename T::period; }) {
      enclosed<Named, typename T::rep>("", " of ");
      text_ += std::to_string(T::period::num) + "/" + std::to_string(T::period::den) + " s";
    } else if constexpr (requires { typename T::value_type; } &&
                         (requires { typename T::iterator; } || requires { typename T::container_type; })) {
      enclosed<Named, typename T::value_type>("[", "]");
    } else if constexpr (codec_internal::is_enumerable_struct<T>()) {
      add_fields<Named, T>();
    } else {
      text_ += type_in(member_names::spelling_of<T>());
    }
  }

  template <bool Named, class T>
  void add_fields() {
    if (!enter(&tag<T>)) return;
    if constexpr (Named) note_names<T>();
    text_ += "(";
    [this]<class... Field>(fields_internal::TypeList<Field...>) {
      list<Named, Field...>();
    }(fields_internal::FieldTypes<T>());
    text_ += ")";
    leave();
  }
  template <class T>
  void note_names() {
    note(member_names::of<T>(type_in(member_names::spelling_of<T>())));
  }
  void note(member_names::Type type);                  // Records the type that is described next.
  static std::vector<const void*>& open_aggregates();  // It spans the nested calls of of() on this thread.
  bool enter(const void* aggregate);  // Returns false, and writes a marker, for a recursive type.
  void leave();

  std::string text_;
  member_names::Types names_;
};

}  // namespace troupe
