// The fields of a request to the OpenAI API and its relatives that the gateway needs. The model gets all
// other fields as they are.
//
// Pure; any thread. Errors: ApiError.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "actors/serve/openai/prompt_prefixes.h"

namespace troupe::serve {

enum class ApiRoute : unsigned char {
  chat,
  completion,
  embedding,
  tei_embedding,  // The route /embed of Text Embeddings Inference.
  cohere_v1_embedding,
  cohere_v2_embedding,
  rerank,
  score,
  other,  // Only an engine can answer it.
};

inline bool is_embedding(ApiRoute route) {
  return route == ApiRoute::embedding || route == ApiRoute::tei_embedding ||
         route == ApiRoute::cohere_v1_embedding || route == ApiRoute::cohere_v2_embedding;
}

// Returns nothing for a path that clients must not reach, such as one that changes an engine's state.
std::optional<ApiRoute> api_route_of(std::string_view path);
const char* path_of(ApiRoute route);  // Returns an empty string for `other`.
// Returns whether the path is one of these routes, or lists or describes models.
bool is_openai_path(std::string_view path);
// Returns whether the path has no escape or relative part, by which it could name another route.
bool is_plain_path(std::string_view path);

struct ApiRequest {
  ApiRoute route = ApiRoute::chat;
  std::string model;  // It may be empty unless the route is one of OpenAI's first three.
  bool is_stream = false;
  bool includes_usage = false;  // A stream ends with an event that has the token counts.
  PromptPrefixes prefixes;
  std::string path{};  // For an engine.

  // The events of these routes have choices, and end with [DONE].
  bool is_completion() const { return route == ApiRoute::chat || route == ApiRoute::completion; }
};

// kHttpPadding bytes after the body may be read.
ApiRequest read_api_request(ApiRoute route, const std::string& body);
inline bool is_form(std::string_view content_type) { return content_type.starts_with("multipart/form-data"); }
std::string_view form_field(std::string_view body, std::string_view name);  // A part of the body, or empty.
ApiRequest read_form_request(std::string_view body);

}  // namespace troupe::serve
