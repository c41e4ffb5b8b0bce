// Throws the exceptions of the public API. Any thread.
#pragma once

#include <fmt/core.h>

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

[[noreturn]] inline void throw_invalid(const std::string& message) {
  throw_failure(ErrorKind::invalid_argument, message);
}

template <class First, class... Rest>
[[noreturn]] void throw_invalid(fmt::format_string<const First&, const Rest&...> format, const First& first,
                                const Rest&... rest) {
  throw_invalid(fmt::vformat(format, fmt::make_format_args(first, rest...)));
}

}  // namespace troupe
