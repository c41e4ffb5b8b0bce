// The routes of the servers that libraries bring along: MLflow's /invocations, and the routes of Text
// Embeddings Inference and vLLM for text models. The model's loader answers them.
//
// Thread: any. Errors: BadRequest.
#pragma once

#include <memory>

#include "actors/serve/gateway/routes.h"

namespace troupe::serve {

// Takes "/NAME/ROUTE", and "/ROUTE" for the deployment that the body names or the only one with that route.
// Returns false for any other request.
bool answer_library_route(const Router& router, const std::shared_ptr<Exchange>& exchange,
                          const Table& table);

}  // namespace troupe::serve
