// Passes a request of the OpenAI API to an engine, and its response to the client.
#include "actors/serve/gateway/api_call.h"
#include "actors/serve/openai/event_relay.h"
#include "actors/serve/protocol/plain.h"
#include "troupe/text.h"

namespace troupe::serve {
namespace {

class EngineRelay final : public ResponseReader {
 public:
  explicit EngineRelay(std::shared_ptr<ApiCall> call) : call_(std::move(call)) {}

  void start_attempt() override {
    events_.emplace(call_->model, call_->request.includes_usage, call_->request.is_completion());
    sent_tokens_ = 0;
    body_.clear();
    error_.reset();
    usage_.reset();
  }

  std::optional<Outcome> read(const EnginePart& part) override {
    if (part.status == 200 && call_->request.is_stream && !part.type.starts_with("application/json"))
      return read_events(part);
    return read_body(part);
  }

  void finish(const Outcome& outcome) override {
    if (outcome.status == 200) {
      keep_sample();
      call_->succeed(body_, usage_, type_);
    } else if (error_ && error_->message == outcome.why) {
      call_->fail(*error_, usage_);
    } else {
      call_->fail(outcome, usage_);
    }
  }

  bool has_output() const override { return call_->has_stream(); }
  bool is_unwanted() const override { return call_->is_unwanted(); }
  bool is_congested() const override { return call_->is_congested(); }

 private:
  Outcome failure(ApiError error) {
    error_ = std::move(error);
    return {{}, error_->status, error_->message};
  }

  // transformers sends no `[DONE]`. Without that or a finish_reason, the text may be incomplete.
  std::optional<Outcome> read_events(const EnginePart& part) {
    events_->feed(part.data);
    usage_ = events_->usage();
    std::uint64_t tokens = events_->token_events();
    call_->send_events(events_->take(), tokens - std::exchange(sent_tokens_, tokens));
    if (events_->error()) return failure(*events_->error());
    bool is_over =
        events_->is_done() || (part.state == EnginePart::State::complete && events_->has_finished());
    return is_over ? std::optional(Outcome()) : std::nullopt;
  }

  std::optional<Outcome> read_body(const EnginePart& part) {
    constexpr std::size_t kMaxResponseBytes = std::size_t{256} << 20;
    body_ += part.data;
    if (body_.size() > kMaxResponseBytes) return failure({502, "the engine's response exceeds 256MiB"});
    if (part.state != EnginePart::State::complete) return std::nullopt;
    if (part.status != 200) return failure(read_engine_error(part.status, body_));
    std::optional<JsonObject> response = JsonObject::parse(body_);
    bool has_model = call_->request.is_completion() || call_->request.route == ApiRoute::embedding;
    if (!response && has_model)
      return failure({502, "the engine's response is incomplete or is not a JSON object"});
    if (response && response->has("error")) return failure(read_engine_error(0, body_));
    if (call_->request.is_stream) return failure({502, "the engine does not support streaming"});
    if (!response) {  // For example, audio or an array.
      type_ = part.type;
      return Outcome();
    }
    usage_ = TokenUsage::parse(response->get("usage"));
    std::string model = text::quote_json(call_->model);
    if (has_model || response->has("model")) response->set("model", model);
    body_ = response->dump();
    return Outcome();
  }

  // The next version is tested with the first token of this request.
  void keep_sample() const {
    Host& host = *call_->host;
    const ApiRequest& request = call_->request;
    bool is_response = request.path == "/v1/responses";
    bool has_max_tokens = request.is_completion() || request.path == "/v1/messages";
    // The other routes may have side effects.
    if (request.route == ApiRoute::other && !is_response && !has_max_tokens) return;
    if (call_->model != host.deployment().name || !host.samples().is_due(Route::plain, Host::Clock::now()))
      return;
    JsonObject body = JsonObject::parse(call_->exchange->body()).value_or(JsonObject());
    for (const char* name : {"stream", "stream_options", "max_completion_tokens", "min_tokens"})
      body.erase(name);
    if (has_max_tokens) body.set("max_tokens", "1");
    if (is_response) body.set("max_output_tokens", "16");  // The minimum of that route.
    host.samples().add({to_values(Request{"POST", request.path, "", "", body.dump()})});
  }

  const std::shared_ptr<ApiCall> call_;
  std::optional<EventRelay> events_;
  std::uint64_t sent_tokens_ = 0;
  std::string body_;
  std::string type_ = "application/json";
  std::optional<ApiError> error_;
  std::optional<TokenUsage> usage_;
};

}  // namespace

void relay_to_engine(const std::shared_ptr<ApiCall>& call) {
  Host& host = *call->host;
  EngineRequest request{call->request.path, call->exchange->body(),
                        call->model == host.deployment().name ? "" : call->model,
                        std::string(call->exchange->id()), call->request.is_stream};
  if (std::string_view type = call->exchange->header("content-type"); is_form(type)) request.type = type;
  host.dispatch(std::move(request), std::move(call->request.prefixes), std::make_shared<EngineRelay>(call));
}

}  // namespace troupe::serve
