// The token counts of one request. Pure; any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "actors/serve/openai/json_object.h"

namespace troupe::serve {

struct TokenUsage {
  std::uint64_t prompt = 0;
  std::uint64_t completion = 0;
  std::optional<std::uint64_t> cached{};  // Of the prompt's tokens. Some engines do not report it.

  // Takes the JSON of the field `usage`.
  static std::optional<TokenUsage> parse(std::string_view json) {
    std::optional<JsonObject> usage = JsonObject::parse(json);
    if (!usage) return std::nullopt;
    std::optional<JsonObject> details = JsonObject::parse(usage->get("prompt_tokens_details"));
    if (!details) details = JsonObject::parse(usage->get("input_tokens_details"));
    return TokenUsage{
        usage->get_count("prompt_tokens").value_or(usage->get_count("input_tokens").value_or(0)),
        usage->get_count("completion_tokens").value_or(usage->get_count("output_tokens").value_or(0)),
        details ? details->get_count("cached_tokens") : std::nullopt};
  }
};

struct ApiResponse {
  std::string body;
  TokenUsage usage;
};

}  // namespace troupe::serve
