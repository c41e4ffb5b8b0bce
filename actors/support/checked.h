// Turns the results of internal functions into the exceptions of the public API. Any thread.
#pragma once

#include <string>
#include <type_traits>
#include <utility>

#include "troupe/errors.h"

namespace troupe {

// Returns the value, or throws the exception that belongs to the error's kind.
template <class T>
T checked(Result<T> result) {
  if (!result) throw_failure(result.error());
  if constexpr (!std::is_void_v<T>) return std::move(*result);
}

[[noreturn]] inline void throw_failure(ErrorKind kind, std::string message) {
  throw_failure(Error(kind, std::move(message)));
}

}  // namespace troupe
