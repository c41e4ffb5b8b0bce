// A request to the OpenAI API on its way to a version. It writes the response, and counts the tokens.
//
// Owner and thread: as in call.h. The functions that start a call throw ApiError or BadRequest.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include "actors/serve/gateway/call.h"
#include "actors/serve/openai/errors.h"
#include "actors/serve/openai/request.h"
#include "actors/serve/openai/usage.h"

namespace troupe::serve {

class ApiCall : public StreamingCall {
 public:
  ApiCall(const Router& by, const std::shared_ptr<Exchange>& of, std::shared_ptr<Host> to, ApiRequest asked);

  // `tokens` is the number of tokens in these events.
  void send_events(std::string_view events, std::uint64_t tokens);
  // One of these ends the request. Without `usage`, the events that were sent count as its tokens.
  // A stream ends with `body`.
  void succeed(std::string_view body, const std::optional<TokenUsage>& usage,
               std::string_view type = "application/json");
  void fail(const ApiError& error, const std::optional<TokenUsage>& usage = std::nullopt);
  void fail(const Outcome& outcome, const std::optional<TokenUsage>& usage = std::nullopt);

  ApiRequest request;

 private:
  void start_response();
  void count_usage(const std::optional<TokenUsage>& usage);

  std::string key_;
  std::chrono::steady_clock::time_point last_token_ = std::chrono::steady_clock::now();
  std::uint64_t tokens_ = 0;
};

void send_api_error(Exchange& exchange, const ApiError& error);

// Each of these serves one kind of model.
void relay_to_engine(const std::shared_ptr<ApiCall>& call);
void complete_with_generate(const std::shared_ptr<ApiCall>& call);
void compute_embeddings(const std::shared_ptr<ApiCall>& call);
void compute_ranking(const std::shared_ptr<ApiCall>& call);

}  // namespace troupe::serve
