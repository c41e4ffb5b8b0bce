#include "actors/serve/engine/local_engine.h"

#include <atomic>

#include "actors/serve/engine/event_loop.h"
#include "actors/serve/openai/event_relay.h"
#include "actors/serve/openai/json_object.h"
#include "actors/serve/openai/request.h"
#include "core/text/strings.h"
#include "troupe/text.h"

namespace troupe::serve {
namespace {

// The server in front of a deadlocked model can still reject requests and send the role of an answer.
bool shows_progress(const EnginePart& part, bool is_first) {
  if (part.status != 200 || part.data.empty()) return false;
  if (!is_first || !part.type.starts_with("text/event-stream")) return true;
  EventRelay events("", false);
  events.feed(part.data);
  return events.has_started();
}

class RefusedCall final : public EngineCall {
 public:
  explicit RefusedCall(const ApiError& why)
      : response_{EnginePart::State::complete, why.status, "application/json", why.to_json()} {}
  void read(OnPart on_part) override {
    post_to_engine_loop([on_part = std::move(on_part), response = response_] { on_part(response); });
  }

 private:
  EnginePart response_;
};

}  // namespace

std::string EngineDialect::adapt(const EngineRequest& request) const {
  auto selection = selections.find(request.adapter);
  if (selection == selections.end()) return request.body;
  if (is_form(request.type)) {
    std::string_view name = form_field(request.body, "model");
    if (name.empty()) return request.body;
    return std::string(request.body)
        .replace(static_cast<std::size_t>(name.data() - request.body.data()), name.size(),
                 selection->second.model);
  }
  std::optional<JsonObject> body = JsonObject::parse(request.body);
  if (!body) return request.body;
  std::string model = text::quote_json(selection->second.model);
  body->set("model", model);
  if (!selection->second.lora.empty()) body->set("lora", selection->second.lora);
  std::string stream_options;
  if (stream_usage && request.is_stream && request.path.ends_with("/completions")) {
    JsonObject options = JsonObject::parse(body->get("stream_options")).value_or(JsonObject());
    options.set("include_usage", "true");
    stream_options = options.dump();
    body->set("stream_options", stream_options);
  }
  return body->dump();
}

// llama-server drops the field `lora` on other routes, and then applies all adapters.
std::string EngineDialect::refusal_of(const EngineRequest& request) const {
  auto selection = selections.find(request.adapter);
  if (selection == selections.end() || selection->second.lora.empty() ||
      text::is_one_of(request.path, {"/v1/chat/completions", "/v1/completions", "/v1/embeddings",
                                     "/v1/responses", "/completion", "/infill", "/tokenize", "/detokenize",
                                     "/apply-template", "/v1/messages/count_tokens"}))
    return "";
  return "llama-server cannot select an adapter on " + request.path +
         "; use /v1/chat/completions or /v1/responses";
}

struct LocalEngine::Counters {
  std::atomic<std::uint64_t> parts{0};
  std::atomic<std::int64_t> starting_streams{0};
  std::atomic<std::int64_t> running_streams{0};
  std::atomic<std::int64_t> unstreamed{0};
};

class LocalEngine::WatchedCall final : public EngineCall {
 public:
  WatchedCall(std::unique_ptr<EngineCall> call, std::shared_ptr<Counters> counters, bool is_stream)
      : call_(std::move(call)), counters_(std::move(counters)), is_stream_(is_stream) {}

  // The call counts as waiting as long as the function exists.
  void read(OnPart on_part) override {
    // Some engines send the role of the answer before they start on the prompt.
    auto& stream = ++reads_ > 2 ? counters_->running_streams : counters_->starting_streams;
    auto* waiting = is_stream_ ? &stream : &counters_->unstreamed;
    ++*waiting;
    std::shared_ptr<Counters> counters(counters_.get(),
                                       [owner = counters_, waiting](Counters*) { --*waiting; });
    call_->read([counters = std::move(counters), is_first = reads_ == 1,
                 on_part = std::move(on_part)](EnginePart part) {
      if (shows_progress(part, is_first)) ++counters->parts;
      on_part(std::move(part));
    });
  }

 private:
  std::unique_ptr<EngineCall> call_;
  std::shared_ptr<Counters> counters_;
  bool is_stream_;
  std::uint64_t reads_ = 0;
};

LocalEngine::LocalEngine(EngineAddress address, EngineDialect dialect, std::uint32_t max_concurrency)
    : Engine(max_concurrency),
      address_(std::move(address)),
      dialect_(std::move(dialect)),
      counters_(std::make_shared<Counters>()) {}

EngineActivity LocalEngine::activity() const {
  return {counters_->parts, counters_->starting_streams, counters_->running_streams, counters_->unstreamed};
}

std::unique_ptr<EngineCall> LocalEngine::open(const EngineRequest& request) {
  if (std::string why = dialect_.refusal_of(request); !why.empty())
    return std::make_unique<RefusedCall>(ApiError{400, why});
  auto call = start_http_call(
      address_, {request.path, dialect_.adapt(request), "", request.id, request.is_stream, request.type});
  return std::make_unique<WatchedCall>(std::move(call), counters_, request.is_stream);
}

}  // namespace troupe::serve
