// Requests and answers of the Open Inference Protocol, in JSON and with binary tensors.
//
// Pure; any thread. Errors: BadRequest.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "actors/serve/protocol/bad_request.h"
#include "actors/serve/protocol/values.h"
#include "troupe/text.h"

namespace troupe::serve {

struct WantedOutput {
  std::string name;
  bool is_binary = false;
  std::int64_t classes = 0;  // so many of the highest, as text; 0: the numbers
};

struct InferRequest {
  std::string id;
  Values inputs;
  std::vector<WantedOutput> outputs;  // empty: all
  bool is_binary = false;             // outputs that do not say
  std::uint64_t priority = 0;         // 1 is the highest; 0: the model's usual one
  std::uint64_t timeout = 0;          // µs, 0: the model's
  std::string parameters = "{}";      // all but those above, in JSON
};

// `header`: the value of Inference-Header-Content-Length; empty: all is JSON. kHttpPadding bytes after the
// body may be read.
InferRequest read_infer(const std::string& body, std::string_view header, const Signature& signature);
// Orders the inputs as the signature has them, and adds the parameters if it takes them. What is missing,
// unknown or of another kind is refused, unless the signature is informational.
void match(InferRequest& request, const Signature& signature, const std::string& model);

// Whether the body of a request for the index is {"ready": true}.
bool asks_for_ready(const std::string& body);

struct InferAnswer {
  std::string body;
  std::optional<std::size_t> header;  // bytes of JSON, if tensors follow
};
InferAnswer write_answer(const InferRequest& request, const Values& outputs, std::string_view model,
                         std::uint32_t version);

std::string error_json(std::string_view why);
using text::append_json;

}  // namespace troupe::serve
