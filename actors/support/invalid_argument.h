// Throws InvalidArgument. Thread: any.
#pragma once

#include <fmt/core.h>

#include <string>

#include "troupe/errors.h"

namespace troupe {

[[noreturn]] inline void throw_invalid(const std::string& message) {
  throw_failure(Error(ErrorKind::invalid_argument, message));
}

template <class First, class... Rest>
[[noreturn]] void throw_invalid(fmt::format_string<const First&, const Rest&...> format, const First& first,
                                const Rest&... rest) {
  throw_invalid(fmt::vformat(format, fmt::make_format_args(first, rest...)));
}

}  // namespace troupe
