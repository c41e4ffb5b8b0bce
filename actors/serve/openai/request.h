// The fields of an OpenAI request that the gateway needs. The model gets all other fields as they are.
//
// Pure; any thread. Errors: ApiError.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "actors/serve/openai/prompt_prefixes.h"

namespace troupe::serve {

enum class ApiRoute : unsigned char { chat, completion, embedding };

std::optional<ApiRoute> api_route_of(std::string_view path);
const char* path_of(ApiRoute route);
// Returns whether the path is one of these routes, or lists or describes models.
bool is_openai_path(std::string_view path);

struct ApiRequest {
  ApiRoute route = ApiRoute::chat;
  std::string model;
  bool is_stream = false;
  bool includes_usage = false;  // A stream ends with an event that has the token counts.
  PromptPrefixes prefixes;
};

// kHttpPadding bytes after the body may be read.
ApiRequest read_api_request(ApiRoute route, const std::string& body);

}  // namespace troupe::serve
