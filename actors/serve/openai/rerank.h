// Serves the reranking and scoring routes of vLLM, Cohere and Text Embeddings Inference from a model that has
// the inputs `text` and `text_pair`, and one value for each pair in its output `scores`.
//
// Pure; any thread. Errors: ApiError.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "actors/serve/openai/request.h"
#include "actors/serve/openai/usage.h"
#include "troupe/serve.h"

namespace troupe::serve {

bool scores_pairs(const Signature& signature);

struct RerankRequest {
  enum class Form : unsigned char { cohere, tei, score };

  Values inputs;  // For the model.
  Form form = Form::cohere;
  std::vector<std::string> documents;
  std::int64_t top_n = 0;  // 0 selects all.
  bool returns_documents = false;
  bool returns_logits = false;
};
// `body` has passed read_api_request. `truncates` is the deployment's default.
RerankRequest read_rerank_request(ApiRoute route, const std::string& body, const Signature& signature,
                                  bool truncates);

ApiResponse write_ranking(const RerankRequest& request, const Values& outputs, const std::string& model,
                          const std::string& id, std::int64_t created);

}  // namespace troupe::serve
