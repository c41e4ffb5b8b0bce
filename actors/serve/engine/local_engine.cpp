#include "actors/serve/engine/local_engine.h"

#include <atomic>

#include "actors/serve/openai/event_relay.h"
#include "actors/serve/openai/json_object.h"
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

}  // namespace

std::string EngineDialect::adapt(const EngineRequest& request) const {
  auto selection = selections.find(request.adapter);
  if (selection == selections.end()) return request.body;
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
  auto call = start_http_call(
      address_, {request.path, dialect_.adapt(request), "", request.id, request.is_stream, request.type});
  return std::make_unique<WatchedCall>(std::move(call), counters_, request.is_stream);
}

}  // namespace troupe::serve
