// Requests of the plain route and their answers as values, so that they reach a model's process, on whatever
// node, by the way of tensors. Pure; std::out_of_range: these values are none.
#pragma once

#include "troupe/serve.h"

namespace troupe::serve {

bool is_plain(const Values& values);
Values to_values(Request request);
Values to_values(Response response);
Request to_request(Values values);
Response to_response(Values values);

}  // namespace troupe::serve
