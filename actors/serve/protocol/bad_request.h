// The error for an invalid request, with its HTTP status.
#pragma once

#include <stdexcept>
#include <string>
#include <string_view>

namespace troupe::serve {

inline std::string in_quotes(std::string_view name) { return "'" + std::string(name) + "'"; }

struct BadRequest : std::runtime_error {
  explicit BadRequest(const std::string& why, int with = 400, const char* methods = nullptr)
      : std::runtime_error(why), status(with), allowed_methods(methods) {}
  int status;
  const char* allowed_methods;  // For status 405.
};

}  // namespace troupe::serve
