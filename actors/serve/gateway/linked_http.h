// Plain HTTP requests to Python code: ASGI applications, and the function handle() of a model.py.
//
// Thread: any. Errors: BadRequest.
#pragma once

#include "actors/serve/gateway/routes.h"

namespace troupe::serve {

// Returns the name of the application whose route prefix is the longest one that has the path, or an empty
// string. It may still be loading.
std::string_view find_application(const Table& table, std::string_view path);
// `path` is the rest of the request's path, after the prefix or the deployment's name.
void relay_over_link(const Router& router, const std::shared_ptr<Exchange>& exchange, Host& host,
                     std::string_view path);

}  // namespace troupe::serve
