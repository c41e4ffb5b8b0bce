#include "tools/backends/grpc/translation.h"

#include <grpcpp/support/status.h>

#include <nlohmann/json.hpp>
#include <stdexcept>
#include <utility>

#include "inference.pb.h"

namespace troupe::tools {
namespace {

using nlohmann::json;

json to_json(const google::protobuf::Map<std::string, inference::Parameter>& parameters) {
  json out = json::object();
  for (const auto& [name, parameter] : parameters) {
    if (parameter.has_boolean()) out[name] = parameter.boolean();
    if (parameter.has_integer()) out[name] = parameter.integer();
    if (parameter.has_text()) out[name] = parameter.text();
    if (parameter.has_real()) out[name] = parameter.real();
    if (parameter.has_natural()) out[name] = parameter.natural();
  }
  return out;
}

template <class T>
void append_bytes(std::string& out, T value) {
  out.append(reinterpret_cast<const char*>(&value), sizeof value);
}

// Protocol Buffers has no integers below 32 bits.
template <class T, class Field>
std::string pack(const Field& values, const std::string& name) {
  std::string out;
  for (auto value : values) {
    if constexpr (sizeof(T) < sizeof(value)) {
      if (!std::in_range<T>(value))
        throw std::invalid_argument("input '" + name + "' has a value that does not match its datatype");
    }
    append_bytes(out, static_cast<T>(value));
  }
  return out;
}

std::string pack_contents(const inference::Tensor& input) {
  const inference::Contents& contents = input.contents();
  const std::string& type = input.datatype();
  const std::string& name = input.name();
  if (type == "BOOL") return pack<bool>(contents.booleans(), name);
  if (type == "INT8") return pack<std::int8_t>(contents.int32s(), name);
  if (type == "INT16") return pack<std::int16_t>(contents.int32s(), name);
  if (type == "INT32") return pack<std::int32_t>(contents.int32s(), name);
  if (type == "INT64") return pack<std::int64_t>(contents.int64s(), name);
  if (type == "UINT8") return pack<std::uint8_t>(contents.uint32s(), name);
  if (type == "UINT16") return pack<std::uint16_t>(contents.uint32s(), name);
  if (type == "UINT32") return pack<std::uint32_t>(contents.uint32s(), name);
  if (type == "UINT64") return pack<std::uint64_t>(contents.uint64s(), name);
  if (type == "FP32") return pack<float>(contents.floats(), name);
  if (type == "FP64") return pack<double>(contents.doubles(), name);
  if (type != "BYTES")
    throw std::invalid_argument("input '" + name + "' has the datatype '" + type +
                                "', which needs raw_input_contents");
  std::string out;
  for (const std::string& text : contents.strings()) {
    append_bytes(out, static_cast<std::uint32_t>(text.size()));
    out += text;
  }
  return out;
}

}  // namespace

std::string path_segment(std::string_view text) {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  std::string out;
  for (char c : text) {
    auto code = static_cast<unsigned char>(c);
    out += {'%', kDigits[code >> 4], kDigits[code & 15]};
  }
  return out;
}

std::string model_path(const std::string& name, const std::string& version) {
  return "/v2/models/" + path_segment(name) + (version.empty() ? "" : "/versions/" + path_segment(version));
}

BinaryBody to_http(const inference::InferRequest& request) {
  bool is_raw = request.raw_inputs_size() > 0;
  if (is_raw && request.raw_inputs_size() != request.inputs_size()) {
    throw std::invalid_argument("raw_input_contents must have one entry for each of the " +
                                std::to_string(request.inputs_size()) + " inputs, got " +
                                std::to_string(request.raw_inputs_size()));
  }
  json header = {
      {"id", request.id()}, {"parameters", to_json(request.parameters())}, {"inputs", json::array()}};
  header["parameters"]["binary_data_output"] = true;
  std::string packed;
  for (int i = 0; i < request.inputs_size(); ++i) {
    const inference::Tensor& input = request.inputs(i);
    if (input.parameters().contains("shared_memory_region"))
      throw std::invalid_argument("the parameter shared_memory_region of '" + input.name() +
                                  "' is not supported");
    if (is_raw && input.contents().ByteSizeLong() > 0)
      throw std::invalid_argument("input '" + input.name() +
                                  "' must not have contents beside raw_input_contents");
    std::string bytes = is_raw ? "" : pack_contents(input);
    header["inputs"].push_back(
        {{"name", input.name()},
         {"datatype", input.datatype()},
         {"shape", input.shape()},
         {"parameters", {{"binary_data_size", is_raw ? request.raw_inputs(i).size() : bytes.size()}}}});
    packed += bytes;
  }
  for (const inference::RequestedOutput& output : request.outputs()) {
    json parameters = to_json(output.parameters());
    parameters["binary_data"] = true;
    header["outputs"].push_back({{"name", output.name()}, {"parameters", parameters}});
  }
  BinaryBody out{header.dump(-1, ' ', false, json::error_handler_t::replace)};
  out.json_size = out.bytes.size();
  out.bytes += packed;
  for (const std::string& raw : request.raw_inputs()) out.bytes += raw;
  return out;
}

void from_http(std::string_view body, std::size_t json_size, inference::InferResponse& to) {
  json header = json::parse(body.substr(0, json_size));
  body.remove_prefix(json_size);
  to.set_model_name(header.at("model_name").get<std::string>());
  to.set_model_version(header.at("model_version").get<std::string>());
  to.set_id(header.value("id", ""));
  for (const json& output : header.at("outputs")) {
    inference::Tensor& tensor = *to.add_outputs();
    tensor.set_name(output.at("name").get<std::string>());
    tensor.set_datatype(output.at("datatype").get<std::string>());
    for (std::int64_t size : output.at("shape")) tensor.add_shape(size);
    std::size_t size = output.at("parameters").at("binary_data_size");
    to.add_raw_outputs(body.data(), size);
    body.remove_prefix(size);
  }
}

grpc::Status to_grpc_status(int http_status, std::string_view body) {
  // The message is sent in a header, and clients limit the size of headers to 8 KiB.
  constexpr std::size_t kMaxMessageBytes = 2000;
  constexpr std::pair<int, grpc::StatusCode> kCodes[] = {
      {400, grpc::INVALID_ARGUMENT},   {401, grpc::UNAUTHENTICATED}, {404, grpc::NOT_FOUND},
      {429, grpc::RESOURCE_EXHAUSTED}, {499, grpc::CANCELLED},       {503, grpc::UNAVAILABLE},
      {504, grpc::DEADLINE_EXCEEDED}};
  if (http_status == 200) return grpc::Status::OK;
  json parsed = json::parse(body, nullptr, false);
  std::string message = (parsed.is_object() ? parsed.value("error", "") : "").substr(0, kMaxMessageBytes);
  for (const auto& [status, code] : kCodes)
    if (status == http_status) return {code, message};
  return {grpc::INTERNAL, message};
}

}  // namespace troupe::tools
