// Serves /v1/embeddings and /embed from a model that has the input `text` and the output `embedding`.
//
// Pure; any thread. Errors: ApiError.
#pragma once

#include <optional>
#include <string>

#include "actors/serve/openai/usage.h"
#include "troupe/serve.h"

namespace troupe::serve {

bool computes_embeddings(const Signature& signature);

struct EmbeddingRequest {
  Values inputs;  // For the model.
  std::int64_t texts = 0;
  bool is_base64 = false;
  std::optional<std::int64_t> dimensions;
  bool is_tei = false;  // The response is a plain array.
  bool normalizes = false;
};
// `body` has passed read_api_request. `truncates` is the deployment's default.
EmbeddingRequest read_embedding_request(const std::string& body, const Signature& signature,
                                        bool is_tei = false, bool truncates = false);

// The token counts come from the optional output `token_count`.
ApiResponse write_embeddings(const EmbeddingRequest& request, const Values& outputs,
                             const std::string& model);

}  // namespace troupe::serve
