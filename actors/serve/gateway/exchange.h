// One request and its response, in the form of the HTTP protocol. The gRPC server translates its calls to it.
//
// Owner: the code that answers. Thread: any, one at a time. The request is valid until the response is sent.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe {
class HttpReply;
}  // namespace troupe

namespace troupe::serve {

// Receives the server-sent events of a response in place of the client.
class EventSink {
 public:
  virtual void write_events(std::string_view events) = 0;
  virtual void end_events() = 0;
  virtual std::size_t unsent() const = 0;  // In bytes.

 protected:
  ~EventSink() = default;
};

class Exchange {
 public:
  Exchange() = default;
  virtual ~Exchange() = default;
  Exchange(const Exchange&) = delete;
  Exchange& operator=(const Exchange&) = delete;

  virtual std::string_view method() const = 0;
  virtual std::string_view path() const = 0;
  virtual std::string_view query() const { return {}; }
  // Takes a lowercase name, and returns an empty string if there is no such header.
  virtual std::string_view header(std::string_view name) const = 0;
  virtual std::vector<std::pair<std::string_view, std::string_view>> headers() const { return {}; }
  // Its capacity exceeds its size by at least kHttpPadding.
  virtual const std::string& body() const = 0;
  virtual std::string_view id() const { return {}; }
  virtual std::string_view client() const { return {}; }   // As in HttpReply.
  virtual std::string_view api_key() const { return {}; }  // It is empty unless the gateway has checked it.
  virtual bool is_unwanted() const = 0;

  virtual void add_header(std::string_view name, std::string_view value) = 0;
  virtual void send(int status, std::string_view body, std::string_view type) = 0;
  void send_json(int status, std::string_view body) { send(status, body, "application/json"); }
  // Returns whether the client takes any number of inference responses. If so, send_part() passes each of
  // them without waiting, and send() reports only the status. `json_size` is that of InferAnswer::header.
  virtual bool begin_parts() { return false; }
  virtual void send_part(std::string_view /*body*/, std::size_t /*json_size*/) {}
  virtual bool is_congested() const { return false; }
  // Returns the reply for a streamed response, or null if the request did not come over HTTP.
  virtual HttpReply* http_reply() { return nullptr; }
  virtual EventSink* event_sink() { return nullptr; }  // It takes precedence, and lives as long as this.
};

using OnExchange = std::function<void(std::shared_ptr<Exchange>)>;

}  // namespace troupe::serve
