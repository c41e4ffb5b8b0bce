// Encodes plain HTTP requests and responses as values, so that they reach a model's process on any node in
// the same way as tensors. Pure; throws std::out_of_range for values that are not such an encoding.
#pragma once

#include <optional>

#include "troupe/serve.h"

namespace troupe::serve {

bool is_plain(const Values& values);
Values to_values(Request request);
Values to_values(Response response);
Request to_request(Values values);
Response to_response(Values values);

// The head of a request over a link (engine/link.h) has the fields "http", the method, the path and the query
// as they were received, the client's address, and the names and values of the headers.
std::string to_link_head(const Request& request);
// The head of the response's first part has the status, the content type, the length or nothing, and the
// headers.
Response from_link_head(std::string_view head, std::optional<std::uint64_t>& length);

// Asks the Python runner for a ModelDescription. No request of a client has its empty method.
inline Values description_request() { return to_values(Request()); }
inline bool asks_for_description(const Values& values) {
  return is_plain(values) && values[0].texts.at(0).empty();
}

}  // namespace troupe::serve
