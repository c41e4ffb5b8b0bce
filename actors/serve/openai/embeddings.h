// Serves the embedding routes of OpenAI, Cohere and Text Embeddings Inference from a model that has the input
// `text` and the output `embedding`.
//
// Pure; any thread. Errors: ApiError.
#pragma once

#include <optional>
#include <string>

#include "actors/serve/openai/request.h"
#include "actors/serve/openai/usage.h"
#include "troupe/serve.h"

namespace troupe::serve {

bool computes_embeddings(const Signature& signature);

struct EmbeddingRequest {
  enum class Form : unsigned char { openai, tei, cohere_floats, cohere_by_type };

  Values inputs;  // For the model.
  std::int64_t texts = 0;
  bool is_base64 = false;
  std::optional<std::int64_t> dimensions;
  Form form = Form::openai;
  std::string echoed_texts;  // A JSON array, for Cohere's forms.
  bool normalizes = false;
};
// `body` has passed read_api_request. `truncates` is the deployment's default.
EmbeddingRequest read_embedding_request(ApiRoute route, const std::string& body, const Signature& signature,
                                        bool truncates);

// The token counts come from the optional output `token_count`.
ApiResponse write_embeddings(const EmbeddingRequest& request, const Values& outputs, const std::string& model,
                             const std::string& id);

}  // namespace troupe::serve
