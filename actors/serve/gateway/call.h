// A request on its way to a version. It keeps the host alive until the request is answered.
//
// Owner: the functions that wait for its outcome. Thread: any, one at a time. Errors: BadRequest.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "actors/serve/gateway/byte_budget.h"
#include "actors/serve/gateway/routes.h"
#include "troupe/http.h"

namespace troupe::serve {

struct Call {
  Call(const Router& by, std::shared_ptr<Exchange> of, std::shared_ptr<Host> to, std::string name);

  // Answers or reroutes the request unless the outcome is a success. Returns whether it has done so.
  bool handle_failure(const Outcome& outcome) const;

  const Router* router;
  std::shared_ptr<Exchange> exchange;
  std::shared_ptr<Host> host;
  std::string model;
  telemetry::Span span;
  ByteBudget::Share reserved_bytes;
};

// A call whose response may be a stream of server-sent events.
class StreamingCall : public Call {
 public:
  using Call::Call;

  // Starts the stream if necessary. It never waits, so the caller must heed is_congested().
  void write_events(std::string_view events);
  void end_stream();
  // Once this is true, the status has been sent, so an error must be an event too.
  bool has_stream() const { return stream_.has_value() || sink_ != nullptr; }
  bool is_unwanted() const { return stream_ ? stream_->is_unwanted() : exchange->is_unwanted(); }
  bool is_congested() const;

 private:
  std::optional<HttpStream> stream_;
  EventSink* sink_ = nullptr;
};

HttpStream open_event_stream(Exchange& exchange);

// Returns the pointer that a call to this host needs. If it is null, the request waits for an update, and is
// then routed again.
std::shared_ptr<Host> enter_or_wait(const Router& router, const std::shared_ptr<Exchange>& exchange,
                                    Host& host);
// `path` is the rest of the request's path, after the name of the deployment.
Request plain_request(const Exchange& exchange, std::string_view path);
// Throws with status 503 while the deployment loads, and returns null if there is none.
const Served* find_served(const Table& table, const std::string& name);
void expect_method(const Exchange& request, std::string_view method);
void send_refusal(Exchange& exchange, const Outcome& outcome);

}  // namespace troupe::serve
