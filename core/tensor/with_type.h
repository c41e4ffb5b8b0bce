// Dispatches from a run-time dtype to the C++ type of its elements. Thread-safe.
#pragma once

#include "core/tensor/dtype.h"

namespace troupe {

// Calls f with a value of that type.
template <class F>
void with_type(DType dtype, F f) {
  switch (dtype) {
    case DType::f16:
      return f(float16());
    case DType::bf16:
      return f(bfloat16());
    case DType::f32:  // NOLINT(bugprone-branch-clone): the types differ
      return f(float());
    case DType::f64:
      return f(double());
    case DType::i8:
      return f(std::int8_t());
    case DType::i16:
      return f(std::int16_t());
    case DType::i32:
      return f(std::int32_t());
    case DType::i64:
      return f(std::int64_t());
    case DType::u8:
      return f(std::uint8_t());
    case DType::u16:
      return f(std::uint16_t());
    case DType::u32:
      return f(std::uint32_t());
    case DType::u64:
      return f(std::uint64_t());
    case DType::boolean:
      return f(bool());
  }
}

template <class T>
inline constexpr bool is_short_float = std::is_same_v<T, float16> || std::is_same_v<T, bfloat16>;

}  // namespace troupe
