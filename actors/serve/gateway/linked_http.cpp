#include "actors/serve/gateway/linked_http.h"

#include "actors/serve/engine/event_loop.h"
#include "actors/serve/gateway/call.h"
#include "actors/serve/protocol/plain.h"
#include "core/text/strings.h"

namespace troupe::serve {
namespace {

constexpr std::size_t kMaxUnsentBytes = std::size_t{1} << 20;

class HttpRelay final : public ResponseReader, public std::enable_shared_from_this<HttpRelay> {
 public:
  HttpRelay(const Router& router, const std::shared_ptr<Exchange>& exchange, std::shared_ptr<Host> host,
            std::optional<Request> sample)
      : call_(router, exchange, std::move(host), ""), sample_(std::move(sample)) {}

  void start_attempt() override {}

  std::optional<Outcome> read(const EnginePart& part) override try {
    std::optional<Outcome> outcome = link_outcome(part);
    if (part.status != 200) return outcome;
    if (!response_) begin(part, outcome.has_value());
    if (stream_) stream_->append(part.data);
    is_complete_ = outcome.has_value();
    if (outcome && response_->status >= 500) outcome->status = response_->status;
    return outcome;
  } catch (const std::exception& failure) {
    return outcome_of(failure);
  }

  // A client must not take a part of the response for the whole, so a failed stream has no regular end.
  void finish(const Outcome& outcome) override {
    if (stream_ && !is_complete_) stream_->abort();
    if (std::exchange(stream_, std::nullopt)) return;
    if (!is_complete_) {
      Outcome refusal = outcome;
      if (refusal.status == 429 && call_.host->is_application()) refusal.status = 503;  // As in Ray Serve.
      return (void)call_.handle_failure(refusal);
    }
    if (sample_ && response_->status < 400) call_.host->samples().add({to_values(std::move(*sample_))});
    run_by_size(response_->body.size(), [this, self = shared_from_this()] {
      call_.exchange->send(response_->status, response_->body, response_->type);
    });
  }

  bool has_output() const override { return response_.has_value(); }
  bool is_unwanted() const override {
    return stream_ ? stream_->is_unwanted() : call_.exchange->is_unwanted();
  }
  bool is_congested() const override { return stream_ && stream_->unsent() > kMaxUnsentBytes; }

 private:
  void begin(const EnginePart& part, bool is_whole) {
    std::optional<std::uint64_t> length;
    Response response = from_link_head(part.head, length);
    for (const auto& [name, value] : response.headers) call_.exchange->add_header(name, value);
    // The response to HEAD may declare a length, but have no body.
    if (is_whole && length.value_or(part.data.size()) == part.data.size()) {
      if (response.status != 204 && response.status != 304) response.body = part.data;
    } else {
      stream_ = call_.exchange->http_reply()->stream_with(response.status, response.type, length);
    }
    response_ = std::move(response);
  }

  Call call_;
  std::optional<Request> sample_;
  std::optional<Response> response_;
  std::optional<HttpStream> stream_;
  bool is_complete_ = false;
};

}  // namespace

std::string_view find_application(const Table& table, std::string_view path) {
  std::string_view found;
  std::size_t longest = 0;
  auto consider = [&](const std::string& name, const std::string& prefix) {
    if (prefix.size() <= longest || !path.starts_with(prefix)) return;
    if (prefix != "/" && path.size() > prefix.size() && path[prefix.size()] != '/') return;
    found = name;
    longest = prefix.size();
  };
  for (const auto& [name, served] : table.served)
    consider(name, served.versions.front().host->deployment().route_prefix);
  for (const auto& [name, prefix] : table.route_prefixes)
    if (table.pending.contains(name)) consider(name, prefix);
  return found;
}

void relay_over_link(const Router& router, const std::shared_ptr<Exchange>& exchange, Host& host,
                     std::string_view path) {
  std::shared_ptr<Host> entered = enter_or_wait(router, exchange, host);
  if (!entered) return;
  std::string head = join_fields({"http", exchange->method(), path, exchange->query(), exchange->client()});
  for (const auto& [name, value] : exchange->headers()) {
    std::string key = text::lowercase(name);
    // The gateway has decoded the body.
    std::string text = key == "content-length" ? std::to_string(exchange->body().size()) : std::string(value);
    head.append(1, '\0').append(key).append(1, '\0').append(text);
  }
  std::optional<Request> sample;
  if (host.samples().is_due(Route::plain, Host::Clock::now())) sample = plain_request(*exchange, path);
  EngineRequest request{.path = "", .body = exchange->body(), .is_stream = true, .head = std::move(head)};
  host.dispatch(std::move(request), {},
                std::make_shared<HttpRelay>(router, exchange, std::move(entered), std::move(sample)));
}

}  // namespace troupe::serve
