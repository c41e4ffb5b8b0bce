// The OpenAI API under /v1. Thread: any.
#pragma once

#include <memory>

#include "actors/serve/gateway/routes.h"

namespace troupe::serve {

// Answers a request whose path starts with /v1/, and returns true. If a deployment named v1 handles plain
// HTTP requests, it returns false instead, unless the request names a model that an engine serves.
bool answer_openai(const Router& router, const std::shared_ptr<Exchange>& exchange, const Table& table);

}  // namespace troupe::serve
