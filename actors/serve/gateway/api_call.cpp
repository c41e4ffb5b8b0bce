#include "actors/serve/gateway/api_call.h"

#include <utility>

#include "actors/serve/scheduler/token_meter.h"

namespace troupe::serve {

ApiCall::ApiCall(const Router& by, const std::shared_ptr<Exchange>& of, std::shared_ptr<Host> to,
                 ApiRequest asked)
    : StreamingCall(by, of, std::move(to), asked.model),
      request(std::move(asked)),
      key_(key_fingerprint(of->api_key())) {}

// It waits until now, because a request may be routed again.
void ApiCall::start_response() {
  if (!has_stream()) exchange->add_header("X-Model-Version", std::to_string(host->version().number));
}

void ApiCall::send_events(std::string_view events, std::uint64_t tokens) {
  if (events.empty()) return;
  start_response();
  write_events(events);
  if (tokens == 0) return;
  auto now = std::chrono::steady_clock::now();
  auto passed = now - std::exchange(last_token_, now);
  if (tokens_ == 0) {
    host->tokens().count_first_token(passed);
    host->tokens().count_next_tokens(tokens - 1, {});
  } else {
    host->tokens().count_next_tokens(tokens, passed);
  }
  tokens_ += tokens;
}

void ApiCall::count_usage(const std::optional<TokenUsage>& usage) {
  TokenUsage counted = usage.value_or(TokenUsage{0, tokens_});
  host->tokens().count_request(counted, tokens_);
  count_key_usage(model, key_, counted);
}

void ApiCall::succeed(std::string_view body, const std::optional<TokenUsage>& usage, std::string_view type) {
  count_usage(usage);
  start_response();
  if (!request.is_stream) return exchange->send(200, body, type);
  write_events(std::string(body) + (request.is_completion() ? "data: [DONE]\n\n" : ""));
  end_stream();
}

void ApiCall::fail(const ApiError& error, const std::optional<TokenUsage>& usage) {
  if (!has_stream()) return send_api_error(*exchange, error);
  count_usage(usage);
  write_events(error.to_event(request.is_completion()));
  end_stream();
}

void ApiCall::fail(const Outcome& outcome, const std::optional<TokenUsage>& usage) {
  if (outcome.is_rerouted) return router->answer(exchange);
  fail(ApiError{outcome.status, outcome.why}, usage);
}

void send_api_error(Exchange& exchange, const ApiError& error) {
  if (error.status == 429 || error.status == 503) exchange.add_header("Retry-After", "1");
  exchange.send_json(error.status, error.to_json());
}

}  // namespace troupe::serve
