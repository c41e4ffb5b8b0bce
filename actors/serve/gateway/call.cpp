#include "actors/serve/gateway/call.h"

#include <fmt/core.h>

#include <cstdio>

#include "actors/serve/gateway/filter.h"
#include "actors/serve/protocol/infer.h"
#include "core/text/strings.h"

namespace troupe::serve {
namespace {

constinit ByteBudget body_budget(std::size_t{1} << 30);

// The span adopts the client's W3C traceparent, whose flag "sampled" decides whether it is recorded.
telemetry::Span span_of(const Exchange& request) {
  if (!telemetry::is_recording()) return {};
  std::string parent(request.header("traceparent"));
  char trace[33], from[17];
  unsigned flags = 0;
  bool has_parent = parent.size() == 55 &&
                    std::sscanf(parent.c_str(), "00-%32[0-9a-f]-%16[0-9a-f]-%2x", trace, from, &flags) == 3;
  if (has_parent && (flags & 1) == 0) return {};
  telemetry::Span out(request.path(), "request", has_parent);
  if (out)
    out.describe("request " + std::string(request.id()) + (has_parent ? ", traceparent " + parent : ""));
  return out;
}

}  // namespace

Call::Call(const Router& by, std::shared_ptr<Exchange> of, std::shared_ptr<Host> to, std::string name)
    : router(&by),
      exchange(std::move(of)),
      host(std::move(to)),
      model(std::move(name)),
      span(span_of(*exchange)),
      reserved_bytes(body_budget.take(exchange->body().size())) {
  check_filtered(*exchange, *host);
}

bool Call::handle_failure(const Outcome& outcome) const {
  if (outcome.is_rerouted)
    router->answer(exchange);
  else if (outcome.status != 200)
    send_refusal(*exchange, outcome);
  return outcome.status != 200;
}

HttpStream open_event_stream(Exchange& exchange) {
  // nginx buffers a response unless it has the first of these headers.
  return exchange.http_reply()->stream("text/event-stream",
                                       {{"X-Accel-Buffering", "no"}, {"Cache-Control", "no-cache"}});
}

void StreamingCall::write_events(std::string_view events) {
  sink_ = exchange->event_sink();
  if (sink_ != nullptr) return sink_->write_events(events);
  if (!stream_) stream_ = open_event_stream(*exchange);
  stream_->append(events);
}

void StreamingCall::end_stream() {
  write_events("");
  if (sink_ != nullptr) sink_->end_events();
  stream_.reset();
}

bool StreamingCall::is_congested() const {
  // A replica that takes one request at a time should not wait for a client that is merely behind.
  std::size_t max_unsent_bytes = std::size_t{1} << (host->dispatcher() != nullptr ? 14 : 20);
  if (sink_ != nullptr) return sink_->unsent() > max_unsent_bytes;
  return stream_ && stream_->unsent() > max_unsent_bytes;
}

std::shared_ptr<Host> enter_or_wait(const Router& router, const std::shared_ptr<Exchange>& exchange,
                                    Host& host) {
  if (std::shared_ptr<Host> entered = host.group().enter(host)) return entered;
  host.group().wait_while_paused([exchange] { return exchange->is_unwanted(); },
                                 [&router, exchange,
                                  budget = std::make_shared<ByteBudget::Share>(
                                      body_budget.take(exchange->body().size()))](const Outcome& outcome) {
                                   if (outcome.status != 200) return send_refusal(*exchange, outcome);
                                   router.answer(exchange);
                                 });
  return nullptr;
}

Request plain_request(const Exchange& exchange, std::string_view path) {
  Request out{std::string(exchange.method()), path.empty() ? "/" : decode_url(path),
              std::string(exchange.query()), std::string(exchange.header("content-type")), exchange.body()};
  for (const auto& [name, value] : exchange.headers()) out.headers.emplace_back(text::lowercase(name), value);
  return out;
}

const Served* find_served(const Table& table, const std::string& name) {
  const Served* served = table.find(name);
  if (served == nullptr && table.failed.contains(name))
    throw BadRequest(fmt::format("model '{}' failed to load on this node; see `troupe serve status`", name),
                     503);
  if (served == nullptr && (!table.is_configured || table.pending.contains(name)))
    throw BadRequest(fmt::format("model '{}' is loading; retry later", name), 503);
  return served;
}

void expect_method(const Exchange& request, std::string_view method) {
  if (request.method() == method || (method == "GET" && request.method() == "HEAD")) return;
  throw BadRequest(fmt::format("the method must be {} for this route, got {}", method, request.method()), 405,
                   method == "GET" ? "GET, HEAD" : "POST");
}

void send_refusal(Exchange& exchange, const Outcome& outcome) {
  if (outcome.status == 429 || outcome.status == 503) exchange.add_header("Retry-After", "1");
  exchange.send_json(outcome.status, error_json(outcome.why));
}

}  // namespace troupe::serve
