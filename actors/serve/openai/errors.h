// Errors in the form of the OpenAI API: {"error": {"message", "type", "param", "code"}}. Pure; any thread.
#pragma once

#include <string>
#include <string_view>

namespace troupe::serve {

inline constexpr std::string_view kOnlyOpenAiRoutes =
    "this model is served by an engine; use the OpenAI API under /v1, such as /v1/chat/completions";

// The functions in this directory throw it for an invalid request.
struct ApiError {
  int status = 400;
  std::string message;
  std::string param{};
  std::string code{};
  std::string type{};  // If it is empty, it follows from the status.

  std::string to_json() const;
  std::string to_event(bool is_completion) const;  // For a stream that has begun.
};

// Takes an error response or an error event of any engine. `status` is 0 for an event.
ApiError read_engine_error(int status, std::string_view body);

}  // namespace troupe::serve
