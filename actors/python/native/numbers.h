// The C++ types of a signature's numbers and characters. Pure.
#pragma once

#include <cstdint>

#include "actors/python/native/typed_method.h"
#include "core/tensor/dtype.h"

namespace troupe::python {

// Calls `f` with a zero of the type, which must be of the kind boolean, integer or real.
template <class F>
auto with_number_type(const ValueType& type, F f) {
  using codec_internal::Form;
  if (type.form == Form::boolean) return f(false);
  if (type.form == Form::floating_point) return type.size == sizeof(float) ? f(0.0F) : f(0.0);
  bool is_signed = type.form == Form::signed_integer;
  if (type.size == 1) return is_signed ? f(std::int8_t{}) : f(std::uint8_t{});
  if (type.size == 2) return is_signed ? f(std::int16_t{}) : f(std::uint16_t{});
  if (type.size == 4) return is_signed ? f(std::int32_t{}) : f(std::uint32_t{});
  return is_signed ? f(std::int64_t{}) : f(std::uint64_t{});
}

inline DType dtype_of_number(const ValueType& type) {
  return with_number_type(type, []<class T>(T) { return dtype_of<T>(); });
}

// Python's codec for characters of some size. With its error handler, invalid text is not changed.
struct TextEncoding {
  const char *name, *errors;
};

inline TextEncoding text_encoding(std::uint64_t character_size) {
  if (character_size == 1) return {"utf-8", "surrogateescape"};
  return {character_size == 2 ? "utf-16-le" : "utf-32-le", "surrogatepass"};
}

}  // namespace troupe::python
