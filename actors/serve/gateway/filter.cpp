#include "actors/serve/gateway/filter.h"

#include <fmt/format.h>

#include <cstdio>
#include <mutex>
#include <optional>
#include <utility>

#include "actors/serve/gateway/call.h"
#include "actors/serve/gateway/judge.h"
#include "actors/serve/gateway/stored_request.h"
#include "actors/serve/openai/errors.h"
#include "actors/serve/openai/transcript.h"
#include "actors/serve/protocol/infer.h"
#include "troupe/metrics.h"
#include "troupe/text.h"

namespace troupe::serve {
namespace {

// It never holds its mutex while it calls the router or the judge, which may call it back at once.
class FilteredExchange final : public StoredRequest,
                               public EventSink,
                               public std::enable_shared_from_this<FilteredExchange> {
 public:
  FilteredExchange(const Router& router, std::shared_ptr<Exchange> client, const Deployment& deployment)
      : StoredRequest(*client, client->path(), client->body()),
        router_(router),
        options_(deployment.filter),
        model_(deployment.name),
        max_rows_(max_rows_of_judge()),
        client_(std::move(client)) {}

  void start() {
    Transcript input;
    try {
      if (options_.checks_input) input.add_request(body());
    } catch (const ApiError& error) {
      std::lock_guard lock(mutex_);
      return refuse(error);
    }
    judge("input", input.take(options_.window), [this] { router_.answer(shared_from_this()); });
  }

  bool is_unwanted() const override {
    std::lock_guard lock(mutex_);
    return is_over_ || (stream_ ? stream_->is_unwanted() : client_->is_unwanted());
  }

  void add_header(std::string_view name, std::string_view value) override {
    std::lock_guard lock(mutex_);
    if (!is_over_ && !stream_) client_->add_header(name, value);
  }

  void send(int status, std::string_view body, std::string_view type) override {
    Transcript output;
    bool is_media = type.starts_with("audio/") || type.starts_with("image/");
    if (options_.checks_output && status == 200 && !is_media) output.add_response(std::string(body));
    judge("output", output.take(options_.window),
          [this, status, body = std::string(body), type = std::string(type)] {
            std::lock_guard lock(mutex_);
            if (!std::exchange(is_over_, true)) client_->send(status, body, type);
          });
  }

  EventSink* event_sink() override { return this; }

  void write_events(std::string_view events) override {
    std::unique_lock lock(mutex_);
    if (is_over_) return;
    held_ += events;
    if (options_.checks_output) output_.add_events(events);
    advance(lock);
  }

  void end_events() override {
    std::unique_lock lock(mutex_);
    has_all_events_ = true;
    advance(lock);
  }

  std::size_t unsent() const override {
    std::lock_guard lock(mutex_);
    return (stream_ ? stream_->unsent() : 0) + (is_judging_ ? held_.size() : 0);
  }

 private:
  std::size_t max_rows_of_judge() const {
    constexpr std::int64_t kMaxRows = 32;
    std::shared_ptr<const Table> table = router_.table();
    const Served* judge = table->find(options_.judge);
    std::int64_t rows = judge == nullptr ? 0 : judge->versions.front().host->deployment().batch_rows;
    return static_cast<std::size_t>(rows > 0 ? rows : kMaxRows);
  }

  // A stream has at most one question open. The events that arrive meanwhile form the next one.
  void advance(std::unique_lock<std::mutex>& lock) {
    constexpr std::size_t kMaxHeldBytes = std::size_t{1} << 20;
    bool is_due = has_all_events_ || output_.new_bytes() == 0 || output_.new_bytes() >= options_.interval ||
                  held_.size() > kMaxHeldBytes;
    if (is_over_ || is_judging_ || !is_due || (held_.empty() && !has_all_events_)) return;
    is_judging_ = true;
    auto release = [this, events = std::exchange(held_, {}), is_last = has_all_events_] {
      std::unique_lock again(mutex_);
      is_judging_ = false;
      if (!stream_) stream_ = open_event_stream(*client_);
      stream_->append(events);
      is_over_ = is_last;
      if (is_last) stream_.reset();
      advance(again);
    };
    std::vector<std::string> texts = output_.take(options_.window);
    lock.unlock();
    judge("output", std::move(texts), std::move(release));
  }

  void judge(const char* part, std::vector<std::string> texts, std::function<void()> proceed) {
    if (texts.empty()) return proceed();
    auto on_verdict = [self = shared_from_this(), part,
                       proceed = std::move(proceed)](const Verdict& verdict) {
      if (self->accepts(part, verdict)) proceed();
    };
    ask_judge({&router_, options_, max_rows_, part, std::move(texts), shared_from_this(), on_verdict});
  }

  // If it returns false, it has answered the client.
  bool accepts(const char* part, const Verdict& verdict) {
    if (verdict.kind == Verdict::Kind::passed) return true;
    bool has_failed = verdict.kind == Verdict::Kind::failed;
    bool is_canceled = has_failed && is_unwanted();
    std::lock_guard lock(mutex_);
    if (!has_failed && !options_.blocks) {
      if (std::exchange(recorded_part_, part) != part) record(part, "recorded", verdict);
      return true;
    }
    if (!is_canceled) record(part, has_failed ? "failed" : "blocked", verdict);
    refuse(has_failed ? ApiError{503,
                                 fmt::format(
                                     "the {} was not judged, because the deployment {} is unavailable or has "
                                     "failed; the gateway's log has the cause",
                                     part, options_.judge),
                                 "", "content_filter_unavailable"}
                      : ApiError{400, fmt::format("the {} was blocked by the filter of {}", part, model_), "",
                                 "content_filter"});
    return false;
  }

  void record(const char* part, const char* result, const Verdict& verdict) const {
    constexpr std::size_t kMaxLoggedBytes = 2000;
    counter("troupe_llm_filtered_total", "Requests that a filter has blocked, recorded or failed.",
            {{"model", model_}, {"part", part}, {"result", result}})
        .add(1);
    // The newest part of an output is the one that was flagged.
    std::string text =
        verdict.text.substr(verdict.text.size() - std::min(verdict.text.size(), kMaxLoggedBytes));
    fmt::print(R"({{"filter":"{}","model":{},"part":"{}","request":{},"key":"{}","reason":{},"text":{}}})"
               "\n",
               result, text::quote_json(model_), part, text::quote_json(id()), key_fingerprint(api_key()),
               text::quote_json(verdict.reason.substr(0, kMaxLoggedBytes)), text::quote_json(text));
    std::fflush(stdout);
  }

  // Requires the lock. The error has the form of the route's other errors.
  void refuse(const ApiError& error) {
    if (std::exchange(is_over_, true)) return;
    bool is_generate = path().starts_with("/v2/models/");
    std::string json = is_generate ? error_json(error.message) : error.to_json();
    if (!stream_) {
      if (error.status == 503) client_->add_header("Retry-After", "1");
      return client_->send_json(error.status, json);
    }
    stream_->append(is_generate ? "data: " + json + "\n\n"
                                : error.to_event(/*is_completion=*/path().ends_with("/completions")));
    stream_.reset();
  }

  const Router& router_;
  const FilterOptions options_;
  const std::string model_;
  const std::size_t max_rows_;
  mutable std::mutex mutex_;
  const std::shared_ptr<Exchange> client_;
  std::optional<HttpStream> stream_;
  Transcript output_;
  std::string held_;  // The events that the judge has not been asked about.
  std::string_view recorded_part_;
  bool is_judging_ = false;
  bool has_all_events_ = false;
  bool is_over_ = false;  // The client has its whole response.
};

bool needs_filter(const Exchange& exchange, const Host& host) {
  return !host.deployment().filter.judge.empty() &&
         dynamic_cast<const FilteredExchange*>(&exchange) == nullptr;
}

}  // namespace

bool start_filter(const Router& router, const std::shared_ptr<Exchange>& exchange, const Host& host) {
  if (!needs_filter(*exchange, host)) return false;
  if (is_for_judge(*exchange)) throw BadRequest("a judge must not have a filter of its own");
  std::make_shared<FilteredExchange>(router, exchange, host.deployment())->start();
  return true;
}

void check_filtered(const Exchange& exchange, const Host& host) {
  if (!needs_filter(exchange, host)) return;
  throw BadRequest(
      fmt::format("{} has a filter, so it answers only the OpenAI API, generate and generate_stream",
                  host.deployment().name),
      403);
}

}  // namespace troupe::serve
