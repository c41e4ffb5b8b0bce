// The tokens of one version under one name, for Prometheus and the dashboard.
//
// Owner: its Host. Thread: any, except that only the gateway's actor calls describe().
#pragma once

#include <atomic>
#include <chrono>
#include <deque>
#include <map>
#include <string>

#include "actors/serve/openai/usage.h"
#include "actors/serve/scheduler/traffic.h"

namespace troupe::serve {

class TokenMeter {
 public:
  using Clock = std::chrono::steady_clock;

  TokenMeter(const std::string& name, std::uint32_t version);

  void count_first_token(Clock::duration since_request);
  // Takes the number of further tokens of a stream, and the time since its previous token.
  void count_next_tokens(std::uint64_t tokens, Clock::duration since_previous);
  // `counted` tokens have been passed to the functions above.
  void count_request(const TokenUsage& usage, std::uint64_t counted);
  // Returns fields of a JSON object. Call it every second.
  std::string describe();

 private:
  explicit TokenMeter(const telemetry::Labels& labels);

  telemetry::Histogram first_token_, between_tokens_;
  telemetry::Counter prompt_tokens_, cached_tokens_, completion_tokens_;
  std::atomic<std::uint64_t> generated_{0};
  // The prompts for which the engine has reported its cache, and their cached tokens.
  std::atomic<std::uint64_t> reported_{0}, cached_{0};
  RecentObservations recent_first_token_{first_token_};
  RecentObservations recent_between_tokens_{between_tokens_};
  Clock::time_point described_ = Clock::now();
  std::deque<std::string> history_;
};

// Returns the first eight hexadecimal digits of the key's SHA-256, or "none" for an empty key.
std::string key_fingerprint(std::string_view key);
// Adds to the totals of this process. `model` is the name that the client has used.
void count_key_usage(const std::string& model, const std::string& fingerprint, const TokenUsage& usage);
// Returns the fields of a JSON object for each key and model.
std::map<std::string, std::string> describe_key_usage();

}  // namespace troupe::serve
