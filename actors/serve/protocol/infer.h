// Requests and responses of the Open Inference Protocol, in JSON and with binary tensors.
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
  std::int64_t classes = 0;  // The number of top classes to return as text, or 0 for the raw values.
  // These apply to the classes of a Triton model. The labels must outlive the request.
  const std::vector<std::string>* labels = nullptr;
  std::optional<std::size_t> batch_dimensions{};  // The classes are all elements of the other dimensions.
};

struct InferRequest {
  std::string id;
  Values inputs;
  std::vector<WantedOutput> outputs;  // If it is empty, all outputs are returned.
  bool is_binary = false;             // The default for outputs that do not specify it.
  std::uint64_t priority = 0;         // 1 is the highest. 0 selects the model's default.
  std::uint64_t timeout = 0;          // In microseconds. 0 selects the model's default.
  std::string parameters = "{}";      // All other parameters, as JSON.
};

// `header` is the value of Inference-Header-Content-Length, or empty if the body is only JSON. kHttpPadding
// bytes after the body may be read.
InferRequest read_infer(const std::string& body, std::string_view header, const Signature& signature);
// Sorts the inputs into the signature's order, and adds the parameters if it takes them. Missing, unknown or
// mistyped inputs are rejected, unless the signature is informational.
void match(InferRequest& request, const Signature& signature, const std::string& model);

// Returns whether the body of an index request is {"ready": true}.
bool asks_for_ready(const std::string& body);

struct InferAnswer {
  std::string body;
  std::optional<std::size_t> header;  // The size of the JSON, if binary tensors follow it.
};
InferAnswer write_answer(const InferRequest& request, const Values& outputs, std::string_view model,
                         std::uint32_t version);

std::string error_json(std::string_view why);
using text::append_json;

}  // namespace troupe::serve
