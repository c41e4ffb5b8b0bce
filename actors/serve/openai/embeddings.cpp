#include "actors/serve/openai/embeddings.h"

#include <fmt/format.h>
#include <openssl/evp.h>

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>
#include <span>

#include "actors/serve/openai/errors.h"
#include "actors/serve/protocol/values.h"
#include "troupe/text.h"

namespace troupe::serve {
namespace {

constexpr std::size_t kMaxEmbeddingInputs = 2048;  // As in OpenAI's service.

std::vector<std::string> read_embedding_texts(const nlohmann::json& input) {
  if (input.empty() || input.size() > kMaxEmbeddingInputs) {
    throw ApiError{400,
                   fmt::format("input must have 1 to {} strings, got {}", kMaxEmbeddingInputs, input.size()),
                   "input"};
  }
  std::vector<std::string> texts;
  for (const nlohmann::json& text : input) {  // A string counts as a list of one.
    if (!text.is_string()) {
      throw ApiError{400,
                     "input must be a string or an array of strings, because token ids depend on the "
                     "tokenizer; with LangChain, set check_embedding_ctx_length=False",
                     "input"};
    }
    texts.push_back(text);
  }
  return texts;
}

std::string encode_embedding(std::span<const float> row, bool is_base64) {
  if (!is_base64) return fmt::format("[{}]", fmt::join(row, ","));
  std::string text((row.size_bytes() + 2) / 3 * 4, '\0');
  // It also writes the terminating zero, for which a std::string has space.
  ::EVP_EncodeBlock(reinterpret_cast<unsigned char*>(text.data()),
                    reinterpret_cast<const unsigned char*>(row.data()), static_cast<int>(row.size_bytes()));
  return '"' + text + '"';
}

TokenUsage embedding_usage(const Values& outputs) {
  TokenUsage usage;
  auto counts = std::ranges::find(outputs, "token_count", &Value::name);
  if (counts == outputs.end() || datatype_of(*counts) != "INT64") return usage;
  for (std::int64_t count : counts->numbers.span<std::int64_t>())
    usage.prompt += static_cast<std::uint64_t>(std::max<std::int64_t>(count, 0));
  return usage;
}

}  // namespace

bool computes_embeddings(const Signature& signature) {
  auto output = std::ranges::find(signature.outputs, "embedding", &Port::name);
  return signature.inputs.size() == 1 && signature.inputs[0].name == "text" &&
         signature.inputs[0].datatype == "BYTES" && signature.inputs[0].shape == Shape{-1} &&
         output != signature.outputs.end() && output->datatype == "FP32";
}

EmbeddingRequest read_embedding_request(const std::string& body, const Signature& signature) {
  auto fields = nlohmann::json::parse(body);
  EmbeddingRequest out;
  std::vector<std::string> texts = read_embedding_texts(fields["input"]);
  out.texts = std::ssize(texts);
  out.inputs.push_back({"text", {out.texts}, {}, std::move(texts)});
  // Troupe's own loaders take these parameters. By default, they reject a text that exceeds the context.
  nlohmann::json parameters = nlohmann::json::object();
  if (signature.is_informational)
    parameters = {{"count_tokens", true}, {"truncation", fields["truncation"] == true}};
  if (signature.takes_parameters) out.inputs.push_back(parameters_value(parameters.dump()));
  const nlohmann::json& format = fields["encoding_format"];
  out.is_base64 = format == "base64";
  if (!format.is_null() && !out.is_base64 && format != "float") {
    throw ApiError{400, fmt::format("encoding_format must be float or base64, got {:.100}", format.dump()),
                   "encoding_format"};
  }
  const nlohmann::json& dimensions = fields["dimensions"];
  if (!dimensions.is_null())
    out.dimensions = dimensions.is_number_integer() ? dimensions.get<std::int64_t>() : 0;
  return out;
}

EmbeddingResponse write_embeddings(const EmbeddingRequest& request, const Values& outputs,
                                   const std::string& model) {
  auto embedding = std::ranges::find(outputs, "embedding", &Value::name);
  if (embedding == outputs.end() || datatype_of(*embedding) != "FP32" ||
      !fits(embedding->shape, {request.texts, -1}))
    throw ApiError{500, "the model failed: its output `embedding` must have one FP32 row for each text"};
  auto size = static_cast<std::size_t>(embedding->shape[1]);
  if (request.dimensions && *request.dimensions != embedding->shape[1]) {
    throw ApiError{400,
                   fmt::format("dimensions must be {} for this model, got {}", size, *request.dimensions),
                   "dimensions"};
  }
  std::span<const float> values = embedding->numbers.span<float>();
  if (!std::ranges::all_of(values, [](float value) { return std::isfinite(value); }))
    throw ApiError{500, "the model failed: an embedding contains NaN or infinity"};
  std::vector<std::string> rows;
  for (std::size_t row = 0; row < static_cast<std::size_t>(request.texts); ++row) {
    rows.push_back(fmt::format(R"({{"object":"embedding","index":{},"embedding":{}}})", row,
                               encode_embedding(values.subspan(row * size, size), request.is_base64)));
  }
  TokenUsage usage = embedding_usage(outputs);
  return {fmt::format(R"({{"object":"list","data":[{0}],"model":{1},)"
                      R"("usage":{{"prompt_tokens":{2},"total_tokens":{2}}}}})",
                      fmt::join(rows, ","), text::quote_json(model), usage.prompt),
          usage};
}

}  // namespace troupe::serve
