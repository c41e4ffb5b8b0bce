// Describes a type, with the default values of its structs' fields, so that another build can convert its
// values (core/codec/conversion.h).
//
// Thread-safe.
#pragma once

#include <map>
#include <set>
#include <string>
#include <type_traits>

#include "core/codec/archive.h"

namespace troupe::codec_internal {

// Reads one value of a type with custom serialization, and discards it.
using Skipper = void (*)(InArchive&);

template <class T>
void skip_one(InArchive& archive) {
  T value{};
  archive(value);
}

// Only the type's own functions can find the end of its values. `name` is that of TypeFacts.
void register_skipper(const std::string& name, Skipper skipper);

class SchemaBuilder {
 public:
  template <class T>
  void add() {
    if constexpr (!std::is_arithmetic_v<T>) {
      if (!visited_.insert(&describe<T, false>).second) return;
      constexpr Form kForm = Encoding<T>::kForm;
      can_grow_ |= kForm == Form::structure || kForm == Form::variant;
      if constexpr (kForm == Form::custom) {
        if constexpr (std::is_default_constructible_v<T> &&
                      traits::is_input_serializable<T, InArchive>::value)
          add_skipper(&describe<T, false>, &skip_one<T>);
      } else {
        if constexpr (kForm == Form::structure && std::is_default_constructible_v<T> && !std::is_empty_v<T>)
          defaults_[&describe<T, false>] = [](Writer& to) { write(to, T()); };
        [this]<class... Part>(TypeList<Part...>) {
          (add<std::remove_cvref_t<Part>>(), ...);
        }(typename Encoding<T>::Parts());
      }
    }
  }
  // `names` provides the enumerators.
  std::string finish(Shape root, const member_names::Types& names) const;
  bool can_grow() const { return can_grow_; }  // Whether a part of the type can gain members.

 private:
  static void add_skipper(Shape shape, Skipper skipper);

  std::set<Shape> visited_;
  bool can_grow_ = false;
  std::map<Shape, void (*)(Writer&)> defaults_;
};

// Returns a versioned text, or an empty string if no part of the type can gain members.
template <class T>
std::string schema_of(const member_names::Types& names) {
  if constexpr (std::is_void_v<T> || std::is_arithmetic_v<T>) {
    return {};
  } else {
    SchemaBuilder builder;
    builder.add<T>();
    return builder.can_grow() ? builder.finish(&describe<T, false>, names) : std::string();
  }
}

}  // namespace troupe::codec_internal
