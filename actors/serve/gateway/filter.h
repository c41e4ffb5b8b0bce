// Stands between a client and a language model whose deployment has a filter. The request reaches the model,
// and each text of the response reaches the client, only after the judge's verdict.
//
// Thread: any. Errors: BadRequest.
#pragma once

#include <memory>

#include "actors/serve/gateway/routes.h"

namespace troupe::serve {

// Returns false if the host has no filter, or if the request has passed it. Otherwise, it takes over the POST
// request, and routes it again once the judge has passed its input.
bool start_filter(const Router& router, const std::shared_ptr<Exchange>& exchange, const Host& host);
// Throws if the request would bypass the host's filter.
void check_filtered(const Exchange& exchange, const Host& host);

}  // namespace troupe::serve
