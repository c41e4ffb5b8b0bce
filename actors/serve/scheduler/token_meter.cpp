#include "actors/serve/scheduler/token_meter.h"

#include <fmt/format.h>

#include <mutex>
#include <utility>

#include "core/blobs/hash.h"

namespace troupe::serve {
namespace {

constexpr std::size_t kTokenHistorySeconds = 120;
constexpr std::size_t kMaxKeysAndModels = 200;  // A process reports at most 1,000 series.

double to_seconds(TokenMeter::Clock::duration time) { return std::chrono::duration<double>(time).count(); }

struct KeyTotals {
  explicit KeyTotals(const telemetry::Labels& labels)
      : prompt(counter("troupe_llm_key_prompt_tokens_total", "Prompt tokens by API key.", labels)),
        completion(
            counter("troupe_llm_key_completion_tokens_total", "Generated tokens by API key.", labels)) {}

  telemetry::Counter prompt, completion;
  TokenUsage usage;
  std::uint64_t requests = 0;
};

struct KeyLedger {
  std::mutex mutex;
  std::map<std::pair<std::string, std::string>, KeyTotals> totals;  // By model and key.
};

// The engine loop may use it while the process exits.
KeyLedger& key_ledger() {
  static auto* const ledger = new KeyLedger;
  return *ledger;
}

}  // namespace

TokenMeter::TokenMeter(const std::string& name, std::uint32_t version)
    : TokenMeter(telemetry::Labels{{"model", name}, {"version", std::to_string(version)}}) {}

TokenMeter::TokenMeter(const telemetry::Labels& labels)
    : first_token_(histogram("troupe_llm_time_to_first_token_seconds",
                             "Time from a streamed request to its first token, including queue time.",
                             labels)),
      between_tokens_(histogram("troupe_llm_inter_token_latency_seconds",
                                "Time between the tokens of a stream.", labels)),
      prompt_tokens_(
          counter("troupe_llm_prompt_tokens_total", "Prompt tokens, including cached ones.", labels)),
      cached_tokens_(counter("troupe_llm_cached_tokens_total",
                             "Prompt tokens that the engine took from its prefix cache.", labels)),
      completion_tokens_(counter("troupe_llm_completion_tokens_total", "Generated tokens.", labels)) {}

void TokenMeter::count_first_token(Clock::duration since_request) {
  first_token_.observe(to_seconds(since_request));
  ++generated_;
}

void TokenMeter::count_next_tokens(std::uint64_t tokens, Clock::duration since_previous) {
  for (std::uint64_t i = 0; i < tokens; ++i)
    between_tokens_.observe(to_seconds(since_previous) / static_cast<double>(tokens));
  generated_ += tokens;
}

void TokenMeter::count_request(const TokenUsage& usage, std::uint64_t counted) {
  prompt_tokens_.add(static_cast<double>(usage.prompt));
  completion_tokens_.add(static_cast<double>(usage.completion));
  generated_ += usage.completion - std::min(usage.completion, counted);
  if (!usage.cached) return;
  cached_tokens_.add(static_cast<double>(*usage.cached));
  reported_ += usage.prompt;
  cached_ += *usage.cached;
}

std::string TokenMeter::describe() {
  auto now = Clock::now();
  double rate =
      static_cast<double>(generated_.exchange(0)) / to_seconds(now - std::exchange(described_, now));
  recent_first_token_.advance();
  recent_between_tokens_.advance();
  history_.push_back(fmt::format("[{:.1f},{},{}]", rate, recent_first_token_.quantile(0.5),
                                 recent_between_tokens_.quantile(0.5)));
  if (history_.size() > kTokenHistorySeconds) history_.pop_front();
  std::uint64_t cached = cached_;
  std::uint64_t reported = reported_;
  return fmt::format(
      R"("cached":{},"history":[{}])",
      reported == 0 ? "null" : std::to_string(static_cast<double>(cached) / static_cast<double>(reported)),
      fmt::join(history_, ","));
}

std::string key_fingerprint(std::string_view key) {
  if (key.empty()) return "none";
  return hash_of(key).substr(0, 8);
}

void count_key_usage(const std::string& model, const std::string& fingerprint, const TokenUsage& usage) {
  KeyLedger& ledger = key_ledger();
  std::lock_guard lock(ledger.mutex);
  std::pair id(model, fingerprint);
  if (ledger.totals.size() >= kMaxKeysAndModels && !ledger.totals.contains(id)) id.second = "other";
  KeyTotals& totals =
      ledger.totals.try_emplace(id, telemetry::Labels{{"model", model}, {"key", id.second}}).first->second;
  totals.prompt.add(static_cast<double>(usage.prompt));
  totals.completion.add(static_cast<double>(usage.completion));
  totals.usage.prompt += usage.prompt;
  totals.usage.completion += usage.completion;
  ++totals.requests;
}

std::map<std::string, std::string> describe_key_usage() {
  KeyLedger& ledger = key_ledger();
  std::lock_guard lock(ledger.mutex);
  std::map<std::string, std::string> out;
  for (const auto& [id, totals] : ledger.totals) {
    out[id.second + " " + id.first] = fmt::format(
        R"("name":{},"fingerprint":"{}","requests":{},"prompt":{},"completion":{})",
        telemetry::quote(id.first), id.second, totals.requests, totals.usage.prompt, totals.usage.completion);
  }
  return out;
}

}  // namespace troupe::serve
