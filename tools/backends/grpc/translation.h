// Translates between gRPC messages and the HTTP form of the protocol with binary tensors, so that both share
// one implementation of validation, routing and classification.
//
// Pure; any thread. Errors: std::invalid_argument for a request that has no HTTP form.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace grpc {
class Status;
}  // namespace grpc

namespace inference {
class InferRequest;
class InferResponse;
}  // namespace inference

namespace troupe::tools {

struct BinaryBody {
  std::string bytes;
  std::size_t json_size = 0;  // The tensors follow the JSON.
};

// Escapes every byte, so the text is one segment of a path whatever it contains.
std::string path_segment(std::string_view text);
// Returns "/v2/models/NAME", followed by "/versions/VERSION" if there is a version.
std::string model_path(const std::string& name, const std::string& version);

BinaryBody to_http(const inference::InferRequest& request);
void from_http(std::string_view body, std::size_t json_size, inference::InferResponse& to);
// Takes the body {"error": …} of a status other than 200.
grpc::Status to_grpc_status(int http_status, std::string_view body);

}  // namespace troupe::tools
