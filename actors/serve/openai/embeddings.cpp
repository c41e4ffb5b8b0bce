#include "actors/serve/openai/embeddings.h"

#include <fmt/format.h>
#include <openssl/evp.h>

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>
#include <numeric>
#include <span>

#include "actors/serve/openai/errors.h"
#include "actors/serve/openai/text_fields.h"
#include "actors/serve/protocol/values.h"
#include "troupe/text.h"

namespace troupe::serve {
namespace {

using Form = EmbeddingRequest::Form;

std::string encode_embedding(std::span<const float> row, bool is_base64) {
  if (!is_base64) return fmt::format("[{}]", fmt::join(row, ","));
  std::string text((row.size_bytes() + 2) / 3 * 4, '\0');
  // It also writes the terminating zero, for which a std::string has space.
  ::EVP_EncodeBlock(reinterpret_cast<unsigned char*>(text.data()),
                    reinterpret_cast<const unsigned char*>(row.data()), static_cast<int>(row.size_bytes()));
  return '"' + text + '"';
}

double length_of(std::span<const float> vector) {
  return std::sqrt(std::inner_product(vector.begin(), vector.end(), vector.begin(), 0.0));
}

// A shortened vector keeps the length 1 if the whole one has it.
std::vector<float> finish_embedding(std::span<const float> whole, const EmbeddingRequest& request) {
  constexpr double kUnitTolerance = 1e-2;
  std::vector<float> out(whole.begin(), whole.begin() + request.dimensions.value_or(std::ssize(whole)));
  if (!request.normalizes && (out.size() == whole.size() || std::abs(length_of(whole) - 1) >= kUnitTolerance))
    return out;
  if (double length = length_of(out); length > 0)
    for (float& value : out) value = static_cast<float>(value / length);
  return out;
}

// Cohere's fields get the names that the other routes use.
void read_cohere_fields(ApiRoute route, nlohmann::json& fields, EmbeddingRequest& request) {
  using Json = nlohmann::json;
  for (const char* name : {"images", "inputs"})
    if (!fields[name].is_null()) refuse_value(fields, name, "absent, because the model embeds only `texts`");
  const Json types = fields["embedding_types"];
  if (!types.is_null() && types != Json::array({"float"}) && types != Json::array({"base64"}))
    refuse_value(fields, "embedding_types", R"(["float"] or ["base64"])");
  fields["encoding_format"] = types.is_null() ? types : types.front();
  request.form =
      types.is_null() && route == ApiRoute::cohere_v1_embedding ? Form::cohere_floats : Form::cohere_by_type;
  request.echoed_texts = Json(request.inputs.front().texts).dump();
  if (const Json side = fields["truncate"]; !side.is_null()) {
    if (side != "END" && side != "NONE") refuse_value(fields, "truncate", "END or NONE");
    fields["truncate"] = side == "END";
  }
  if (auto length = read_integer(fields, "max_tokens", 1)) fields["truncate_prompt_tokens"] = *length;
  if (auto size = read_integer(fields, "output_dimension", 1)) fields["dimensions"] = *size;
}

std::string describe_cohere_response(const EmbeddingRequest& request, const std::string& rows,
                                     const std::string& id, TokenUsage usage) {
  bool is_by_type = request.form == Form::cohere_by_type;
  return fmt::format(
      R"({{"id":"{}","response_type":"{}","embeddings":{},"texts":{},"meta":{{"billed_units":{{"input_tokens":{}}}}}}})",
      id, is_by_type ? "embeddings_by_type" : "embeddings_floats",
      is_by_type ? fmt::format(R"({{"{}":{}}})", request.is_base64 ? "base64" : "float", rows) : rows,
      request.echoed_texts, usage.prompt);
}

}  // namespace

bool computes_embeddings(const Signature& signature) {
  auto output = std::ranges::find(signature.outputs, "embedding", &Port::name);
  return signature.inputs.size() == 1 && signature.inputs[0].name == "text" &&
         signature.inputs[0].datatype == "BYTES" && signature.inputs[0].shape == Shape{-1} &&
         output != signature.outputs.end() && output->datatype == "FP32";
}

EmbeddingRequest read_embedding_request(ApiRoute route, const std::string& body, const Signature& signature,
                                        bool truncates) {
  auto fields = nlohmann::json::parse(body);
  EmbeddingRequest out;
  bool is_tei = route == ApiRoute::tei_embedding;
  bool is_cohere = !is_tei && route != ApiRoute::embedding;
  const char* own_name = is_tei ? "inputs" : "input";
  std::vector<std::string> texts = read_texts(fields, is_cohere ? "texts" : own_name);
  out.texts = std::ssize(texts);
  out.inputs.push_back({"text", {out.texts}, {}, std::move(texts)});
  if (is_tei) out.form = Form::tei;
  if (is_cohere) read_cohere_fields(route, fields, out);
  out.normalizes = read_boolean(fields, "normalize").value_or(is_tei);
  nlohmann::json parameters =
      signature.is_informational ? loader_parameters(fields, truncates) : nlohmann::json::object();
  for (const char* name : {"prompt", "prompt_name"}) {
    if (fields[name].is_null()) continue;
    if (!signature.takes_parameters)
      refuse_value(fields, name, "absent, because this model takes no parameters");
    if (!fields[name].is_string()) refuse_value(fields, name, "a string");
    parameters[name] = fields[name];
  }
  if (is_cohere && !fields["input_type"].is_null()) {
    if (!fields["input_type"].is_string()) refuse_value(fields, "input_type", "a string");
    parameters["input_type"] = fields["input_type"];
  }
  if (signature.takes_parameters) out.inputs.push_back(parameters_value(parameters.dump()));
  const nlohmann::json& format = fields["encoding_format"];
  out.is_base64 = format == "base64";
  if (!format.is_null() && !out.is_base64 && format != "float") {
    throw ApiError{400, fmt::format("encoding_format must be float or base64, got {:.100}", format.dump()),
                   "encoding_format"};
  }
  expect_one_of(fields, "embed_dtype", {"float32"});
  expect_one_of(fields, "endianness", {"little", "native"});
  out.dimensions = read_integer(fields, "dimensions", 1);
  return out;
}

ApiResponse write_embeddings(const EmbeddingRequest& request, const Values& outputs, const std::string& model,
                             const std::string& id) {
  auto embedding = std::ranges::find(outputs, "embedding", &Value::name);
  if (embedding == outputs.end() || datatype_of(*embedding) != "FP32" ||
      !fits(embedding->shape, {request.texts, -1}))
    throw ApiError{500, "the model failed: its output `embedding` must have one FP32 row for each text"};
  auto size = static_cast<std::size_t>(embedding->shape[1]);
  if (request.dimensions && *request.dimensions > embedding->shape[1]) {
    throw ApiError{
        400, fmt::format("dimensions must be at most {} for this model, got {}", size, *request.dimensions),
        "dimensions"};
  }
  std::span<const float> values = embedding->numbers.span<float>();
  if (!std::ranges::all_of(values, [](float value) { return std::isfinite(value); }))
    throw ApiError{500, "the model failed: an embedding contains NaN or infinity"};
  std::vector<std::string> rows;
  for (std::size_t row = 0; row < static_cast<std::size_t>(request.texts); ++row) {
    std::string vector =
        encode_embedding(finish_embedding(values.subspan(row * size, size), request), request.is_base64);
    rows.push_back(request.form != Form::openai
                       ? vector
                       : fmt::format(R"({{"object":"embedding","index":{},"embedding":{}}})", row, vector));
  }
  TokenUsage usage = usage_of(outputs);
  std::string list = fmt::format("[{}]", fmt::join(rows, ","));
  if (request.form == Form::tei) return {list, usage};
  if (request.form != Form::openai) return {describe_cohere_response(request, list, id, usage), usage};
  return {fmt::format(R"({{"object":"list","data":{0},"model":{1},)"
                      R"("usage":{{"prompt_tokens":{2},"total_tokens":{2}}}}})",
                      list, text::quote_json(model), usage.prompt),
          usage};
}

}  // namespace troupe::serve
