// The OpenAI API, the routes for reranking and embeddings, and the further routes of engines. Thread: any.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "actors/serve/gateway/routes.h"

namespace troupe::serve {

// Answers a request to one of these routes, and returns true. A plain handler keeps the paths below its name,
// unless the request names a model that an engine serves.
bool answer_api(const Router& router, const std::shared_ptr<Exchange>& exchange, const Table& table);
// The same for /DEPLOYMENT/PATH, which selects the model for clients that send no name.
bool answer_api_of(const Router& router, const std::shared_ptr<Exchange>& exchange, const Table& table,
                   const std::string& deployment, std::string_view path);

// Returns whether the request lists the models of these routes, or names one of them.
bool names_api_model(const Exchange& exchange, const Table& table);
// Returns whether the deployment with this name takes plain HTTP requests, or may do so.
bool has_handler(const Table& table, const std::string& name);

}  // namespace troupe::serve
