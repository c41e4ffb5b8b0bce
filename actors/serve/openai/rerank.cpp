#include "actors/serve/openai/rerank.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>
#include <numeric>

#include "actors/serve/openai/errors.h"
#include "actors/serve/openai/text_fields.h"
#include "actors/serve/protocol/values.h"
#include "troupe/text.h"

namespace troupe::serve {
namespace {

// vLLM applies the model's own activation, and Text Embeddings Inference always the sigmoid.
std::vector<float> find_scores(const RerankRequest& request, const Values& outputs) {
  auto has = [&](const char* name) { return std::ranges::count(outputs, name, &Value::name) > 0; };
  bool applies_sigmoid = request.form == RerankRequest::Form::tei && !request.returns_logits && has("logits");
  std::string name = request.returns_logits || applies_sigmoid ? "logits" : "scores";
  if (name == "scores" && has("relevance")) name = "relevance";
  auto found = std::ranges::find(outputs, name, &Value::name);
  if (found == outputs.end() && request.returns_logits)
    throw ApiError{400, "raw_scores needs a model with the output `logits`", "raw_scores"};
  if (found == outputs.end() || datatype_of(*found) != "FP32" ||
      count_of(found->shape) != std::ssize(request.documents))
    throw ApiError{
        500, fmt::format("the model failed: its output `{}` must have one FP32 value for each pair", name)};
  std::span<const float> scores = found->numbers.span<const float>();
  if (!std::ranges::all_of(scores, [](float score) { return std::isfinite(score); }))
    throw ApiError{500, "the model failed: a score is NaN or infinity"};
  std::vector<float> out(scores.begin(), scores.end());
  for (float& score : out)
    if (applies_sigmoid) score = 1 / (1 + std::exp(-score));
  return out;
}

std::string describe_result(const RerankRequest& request, std::size_t index, float score) {
  if (request.form == RerankRequest::Form::score)
    return fmt::format(R"({{"index":{},"object":"score","score":{}}})", index, score);
  bool is_tei = request.form == RerankRequest::Form::tei;
  std::string document;
  if (request.returns_documents) {
    std::string text = R"("text":)" + text::quote_json(request.documents[index]);
    document = is_tei ? "," + text : R"(,"document":{)" + text + "}";
  }
  return fmt::format(R"({{"index":{},"{}":{}{}}})", index, is_tei ? "score" : "relevance_score", score,
                     document);
}

}  // namespace

bool scores_pairs(const Signature& signature) {
  auto is_text = [&](std::size_t index, const char* name) {
    const Port& port = signature.inputs[index];
    return port.name == name && port.datatype == "BYTES" && port.shape == Shape{-1};
  };
  auto scores = std::ranges::find(signature.outputs, "scores", &Port::name);
  return signature.inputs.size() == 2 && is_text(0, "text") && is_text(1, "text_pair") &&
         scores != signature.outputs.end() && (scores->shape == Shape{-1} || scores->shape == Shape{-1, 1});
}

RerankRequest read_rerank_request(ApiRoute route, const std::string& body, const Signature& signature,
                                  bool truncates) {
  auto fields = nlohmann::json::parse(body);
  RerankRequest out;
  std::vector<std::string> queries;
  if (route == ApiRoute::score) {
    out.form = RerankRequest::Form::score;
    bool has_old_names = !fields.contains("queries");
    queries = read_texts(fields, has_old_names ? "text_1" : "queries");
    out.documents = read_texts(fields, has_old_names ? "text_2" : "documents");
    if (queries.size() != 1 && queries.size() != out.documents.size())
      throw ApiError{
          400, fmt::format("there must be 1 or {} queries, got {}", out.documents.size(), queries.size())};
  } else {
    bool is_tei = fields.contains("texts");
    out.form = is_tei ? RerankRequest::Form::tei : RerankRequest::Form::cohere;
    if (!fields["query"].is_string()) refuse_value(fields, "query", "a string");
    if (!fields["rank_fields"].is_null())
      refuse_value(fields, "rank_fields", "absent, because documents are plain text");
    queries = {fields["query"].get<std::string>()};
    out.documents = read_texts(fields, is_tei ? "texts" : "documents");
    out.top_n = read_integer(fields, "top_n", 0).value_or(0);
    out.returns_documents =
        read_boolean(fields, is_tei ? "return_text" : "return_documents").value_or(!is_tei);
  }
  out.returns_logits =
      read_boolean(fields, "raw_scores").value_or(!read_boolean(fields, "use_activation").value_or(true));
  constexpr std::size_t kMaxQueryBytes = std::size_t{64} << 20;  // The query is repeated for each document.
  if (queries.size() == 1 && queries[0].size() * out.documents.size() > kMaxQueryBytes)
    throw ApiError{
        400, fmt::format("the query's size times the number of documents must be at most 64MiB, got {} bytes",
                         queries[0].size() * out.documents.size())};
  queries.resize(out.documents.size(), std::string(queries.front()));
  out.inputs = {{"text", {std::ssize(queries)}, {}, queries},
                {"text_pair", {std::ssize(queries)}, {}, out.documents}};
  nlohmann::json parameters = nlohmann::json::object();
  if (signature.is_informational) {
    parameters = loader_parameters(fields, truncates);
    parameters["relevance"] = true;
  }
  if (signature.takes_parameters) out.inputs.push_back(parameters_value(parameters.dump()));
  return out;
}

ApiResponse write_ranking(const RerankRequest& request, const Values& outputs, const std::string& model,
                          const std::string& id, std::int64_t created) {
  std::vector<float> scores = find_scores(request, outputs);
  std::vector<std::size_t> order(scores.size());
  std::iota(order.begin(), order.end(), 0);
  bool is_score = request.form == RerankRequest::Form::score;
  if (!is_score)
    std::ranges::stable_sort(order, [&](std::size_t a, std::size_t b) { return scores[a] > scores[b]; });
  if (request.top_n > 0 && request.top_n < std::ssize(order))
    order.resize(static_cast<std::size_t>(request.top_n));
  std::vector<std::string> results;
  results.reserve(order.size());
  for (std::size_t index : order) results.push_back(describe_result(request, index, scores[index]));
  std::string list = fmt::format("[{}]", fmt::join(results, ","));
  TokenUsage usage = usage_of(outputs);
  if (request.form == RerankRequest::Form::tei) return {list, usage};
  return {
      fmt::format(
          R"({{"id":"{0}-{1}","object":"list","created":{2},"model":{3},"{4}":{5},"usage":{{"prompt_tokens":{6},"total_tokens":{6}}}}})",
          is_score ? "score" : "rerank", id, created, text::quote_json(model), is_score ? "data" : "results",
          list, usage.prompt),
      usage};
}

}  // namespace troupe::serve
