// The OpenAI API. The first line of an input is the body of a request. The other lines are the response: the
// chunks of a model, or the events or the error of an engine.
#include <algorithm>
#include <nlohmann/json.hpp>
#include <string>

#include "actors/serve/openai/completion.h"
#include "actors/serve/openai/embeddings.h"
#include "actors/serve/openai/errors.h"
#include "actors/serve/openai/event_relay.h"
#include "actors/serve/openai/json_object.h"
#include "actors/serve/openai/request.h"
#include "actors/serve/openai/rerank.h"
#include "actors/serve/openai/transcript.h"
#include "core/http/message.h"
#include "tests/fuzz/target.h"

namespace troupe::fuzz::openai_target {
namespace {

using Json = nlohmann::json;
using serve::ApiError;
using serve::ApiRoute;

std::string_view take_line(std::string_view& text) {
  std::string_view line = text.substr(0, text.find('\n'));
  text.remove_prefix(std::min(line.size() + 1, text.size()));
  return line;
}

void check_error(const ApiError& error, int min_status, int max_status) {
  require(error.status >= min_status && error.status <= max_status, "the status names the side at fault");
  require(Json::accept(error.to_json()), "an error is valid JSON");
}

void check_events(std::string_view events) {
  while (!events.empty()) {
    std::string_view line = take_line(events);
    require(line.empty() || (line.starts_with("data: ") && Json::accept(line.substr(6))),
            "an event is valid JSON");
  }
}

// The gateway replaces the model's name before it passes a request to an engine.
void rename_model(const std::string& body) {
  std::optional<serve::JsonObject> object = serve::JsonObject::parse(body);
  require(object.has_value(), "the fields of an accepted request can be edited");
  if (!object) return;
  object->set("model", R"("renamed")");
  Json expected = Json::parse(body);
  expected["model"] = "renamed";
  require(Json::parse(object->dump()) == expected, "an edit changes only its field");
}

void complete(const serve::ApiRequest& request, const std::string& body, std::string_view chunks) {
  serve::Completion completion(request, body, "id", 1);
  require(Json::accept(completion.model_request()), "the model receives valid JSON");
  try {
    while (chunks.starts_with('{')) check_events(completion.add(std::string(take_line(chunks))));
  } catch (const ApiError& error) {
    check_error(error, 500, 500);
    return;
  }
  std::string last = completion.finish();
  if (request.is_stream)
    check_events(last);
  else
    require(Json::accept(last), "a completion is valid JSON");
}

void embed(const serve::ApiRequest& request, const std::string& body) {
  static const serve::Signature signature{
      {{"text", "BYTES", {-1}}}, {{"embedding", "FP32", {-1, 2}}}, true, true};
  serve::EmbeddingRequest asked = serve::read_embedding_request(request.route, body, signature, false);
  require(asked.texts > 0 && asked.texts == std::ssize(asked.inputs[0].texts), "the texts are counted");
  serve::Values outputs{{"embedding", {asked.texts, 2}, Tensor::zeros(DType::f32, {asked.texts, 2}), {}}};
  Json response = Json::parse(serve::write_embeddings(asked, outputs, request.model, "id").body);
  if (response.is_object()) response = Json(response.at(response.contains("data") ? "data" : "embeddings"));
  if (response.is_object()) response = Json(response.front());
  require(std::ssize(response) == asked.texts, "each text has an embedding");
}

void rerank(const serve::ApiRequest& request, const std::string& body) {
  static const serve::Signature signature{{}, {}, true, true};
  serve::RerankRequest asked = serve::read_rerank_request(request.route, body, signature, false);
  std::int64_t pairs = std::ssize(asked.documents);
  require(asked.inputs[0].shape == asked.inputs[1].shape, "each document has a query");
  serve::Values outputs{{"scores", {pairs}, Tensor::zeros(DType::f32, {pairs}), {}}};
  require(Json::accept(serve::write_ranking(asked, outputs, request.model, "id", 1).body),
          "a ranking is valid JSON");
}

void answer(ApiRoute route, const std::string& body, std::string_view chunks) {
  try {
    serve::ApiRequest request = serve::read_api_request(route, body);
    mark_accepted();
    rename_model(body);
    if (serve::is_embedding(route)) embed(request, body);
    if (route == ApiRoute::rerank || route == ApiRoute::score) rerank(request, body);
    if (request.is_completion()) complete(request, body, chunks);
  } catch (const ApiError& error) {
    check_error(error, 400, 499);
  }
}

std::string relay_in_pieces(std::string_view events, std::size_t piece) {
  serve::EventRelay relay("model", events.size() % 2 == 0, !events.starts_with("event"));
  std::string output;
  for (std::size_t at = 0; at < events.size(); at += piece) {
    relay.feed(events.substr(at, piece));
    output += relay.take();
  }
  if (const std::optional<ApiError>& error = relay.error()) check_error(*error, 400, 599);
  return output;
}

void transcribe(const std::string& body, std::string_view events) {
  constexpr std::size_t kWindow = 32;
  serve::Transcript whole;
  try {
    whole.add_request(body);
  } catch (const ApiError& error) {
    check_error(error, 400, 400);
  }
  whole.add_events(events);
  serve::Transcript cut = whole;
  std::size_t bytes = 0;
  for (const std::string& piece : cut.take(kWindow)) {
    require(!piece.empty() && piece.size() <= kWindow, "a piece fits into the judge's window");
    bytes += piece.size();
  }
  require(bytes >= whole.new_bytes(), "the pieces cover the text");
}

}  // namespace

void run(std::span<const std::uint8_t> input) {
  std::string_view rest = text_of(input);
  std::string body(take_line(rest));
  body.reserve(body.size() + kHttpPadding);
  for (ApiRoute route : {ApiRoute::chat, ApiRoute::completion, ApiRoute::embedding, ApiRoute::tei_embedding,
                         ApiRoute::cohere_v1_embedding, ApiRoute::cohere_v2_embedding, ApiRoute::rerank,
                         ApiRoute::score, ApiRoute::other})
    answer(route, body, rest);
  transcribe(body, rest);
  serve::read_form_request(text_of(input));
  require(relay_in_pieces(rest, rest.size()) == relay_in_pieces(rest, 1 + input.size() % 16),
          "the relayed events do not depend on how they arrive");
  check_error(serve::read_engine_error(500, rest), 400, 599);
}

std::vector<Input> seeds() {
  return {
      input_of(
          R"({"model":"m","messages":[{"role":"system","content":"Be brief.\n"},{"role":"user","content":[{"type":"text","text":"caf\u00e9 \ud83d\ude00"}]}],"stream":true,"stream_options":{"include_usage":true},"stop":["END","é!"],"max_tokens":3}
{"text_output":"Hello E"}
{"text_output":"Né","score":0.5}
{"text_output":"END","finish_reason":"stop","usage":{"prompt_tokens":4,"completion_tokens":3}})"),
      input_of(
          R"({"model":"m","messages":[{"role":"user","content":null}],"tools":[{"type":"function"}],"n":1,"max_completion_tokens":9}
{"tool_calls":[{"index":0,"id":"c","function":{"name":"f","arguments":"{\"a\""}}]}
{"tool_calls":[{"index":0,"function":{"arguments":":1}"}},{"function":{"name":"g"}}]})"),
      input_of(R"({ "model" : "m", "prompt" : ["a\\"], "stop" : "b", "temperature" : 1.5e-1, "seed" : -7 }
: ping

data: {"choices":[{"delta":{"role":"assistant","content":""}}]}

event: chunk
data: {"model":"x","choices":[{"delta":{"content":"a"},"finish_reason":"stop"}]}

data: {"choices":[],"usage":{"prompt_tokens":1,"completion_tokens":2,"prompt_tokens_details":{"cached_tokens":1}}}

data: [DONE]

)"),
      input_of(R"({"model":"m","input":["a","b"],"encoding_format":"base64","dimensions":2,"truncation":true}
{"error":{"message":"Jinja Exception","type":"exceed_context_size_error","param":"p","code":500}})"),
      input_of(
          R"({"query":"q","documents":["a",{"text":"b"}],"top_n":1,"text_1":"a","text_2":["b"],"inputs":"a","truncate":true}
event: response.completed
data: {"type":"response.completed","response":{"model":"x","usage":{"input_tokens":1}}}

)"),
      input_of(R"({"model":"m","input":"a","prompt":"b","encoding_format":"float"}
data: {"object":"error","detail":[{"msg":"bad"}],"code":422}

error: {"message":"late"}
)")};
}

const bool kIsRegistered = register_target({"openai", run, seeds});

}  // namespace troupe::fuzz::openai_target
