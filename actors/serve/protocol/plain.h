// Encodes plain HTTP requests and responses as values, so that they reach a model's process on any node in
// the same way as tensors. Pure; throws std::out_of_range for values that are not such an encoding.
#pragma once

#include "troupe/serve.h"

namespace troupe::serve {

bool is_plain(const Values& values);
Values to_values(Request request);
Values to_values(Response response);
Request to_request(Values values);
Response to_response(Values values);

// Asks the Python runner for a ModelDescription. No request of a client has its empty method.
inline Values description_request() { return to_values(Request()); }
inline bool asks_for_description(const Values& values) {
  return is_plain(values) && values[0].texts.at(0).empty();
}

}  // namespace troupe::serve
