// The one HTTP server of the house: keep-alive, pipelining, chunks, compressed bodies, events that are
// streamed.
//
//   auto server = HttpServer::start({.port = 8000}, [](const HttpRequest& request, HttpReply reply) {
//     reply.send(200, "{\"path\":\"" + std::string(request.path()) + "\"}");
//   });
//
// The handler runs on one of the server's threads, which serve many clients each: it answers at once, or
// keeps the reply and answers later, from any thread. What takes longer than a millisecond belongs elsewhere.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/error.h"
#include "core/http/message.h"
#include "core/http/parser.h"

namespace troupe {

class HttpConnection;

// An answer that comes bit by bit. Move-only; any thread, one at a time. It ends with this object.
class HttpStream {
 public:
  explicit HttpStream(std::shared_ptr<HttpConnection> connection) : connection_(std::move(connection)) {}
  HttpStream(HttpStream&&) noexcept = default;
  HttpStream& operator=(HttpStream&&) noexcept = default;
  ~HttpStream();
  // Waits while the client has a megabyte to read still. False: it has gone.
  bool write(std::string_view part);
  // Never waits. The caller limits the memory with unsent().
  void append(std::string_view part);
  std::size_t unsent() const;  // The bytes that the operating system has not taken yet.
  bool is_unwanted() const;    // As in HttpReply.

 private:
  std::shared_ptr<HttpConnection> connection_;
};

// The right to answer one request. Move-only, any thread. One that nobody used answers 500.
class HttpReply {
 public:
  explicit HttpReply(std::shared_ptr<HttpConnection> connection) : connection_(std::move(connection)) {}
  HttpReply(HttpReply&&) noexcept = default;
  HttpReply& operator=(HttpReply&&) noexcept = default;
  ~HttpReply();

  // Adds a header field to the response. A Content-Encoding field turns the server's own compression off.
  void add_header(std::string_view name, std::string_view value);
  // The request is gone after this.
  void send(int status, std::string_view body, std::string_view type = "application/json",
            HttpFields fields = {});
  HttpStream stream(std::string_view type = "text/event-stream", HttpFields fields = {});
  // The client has closed its connection: nobody will read the answer.
  bool is_unwanted() const;

 private:
  std::shared_ptr<HttpConnection> connection_;
};

// Answers that this thread gives meanwhile leave when it ends: each of the server's threads is woken once for
// all of them. Owner: a scope in which nothing waits.
class HttpBurst {
 public:
  HttpBurst();
  ~HttpBurst();
  HttpBurst(const HttpBurst&) = delete;
  HttpBurst& operator=(const HttpBurst&) = delete;

 private:
  friend class HttpConnection;
  struct Answers;  // for one thread
  std::vector<Answers> held_;
  HttpBurst* outer_;
};

using HttpHandler = std::function<void(const HttpRequest&, HttpReply)>;

struct HttpOptions {
  std::string host = "127.0.0.1";  // a name or an address; "0.0.0.0": reached from everywhere
  std::uint16_t port = 0;          // 0: any that is free
  int threads = 1;
  std::string key{};              // asked for as "Authorization: Bearer KEY"; empty: none is
  std::string certificate{};      // a file in PEM: clients speak HTTPS; read again when it is renewed
  std::string certificate_key{};  // the file of its private key; empty: the same one
  std::string access_log{};       // a file with a line for each request; empty: none is written
  HttpLimits limits{};
  std::size_t connections = 10'000;   // at a time; more are answered 503
  std::chrono::seconds idle{75};      // a connection without a request is closed after this
  std::chrono::seconds patience{30};  // with a client that sends or reads nothing, or no end of its header
  // Returns the JSON for a request that the server itself rejects, or an empty string for {"error": why}. The
  // path is empty if it has not been read.
  std::function<std::string(std::string_view path, int status, const std::string& why)> format_error{};
};

// Owner: whoever serves; the destructor ends all connections at once. Thread: any.
class HttpServer {
 public:
  // already_exists: the port is taken; invalid_argument: there is no such host, or a file is not what it
  // should be.
  static Result<std::unique_ptr<HttpServer>> start(HttpOptions options, HttpHandler handler);
  ~HttpServer();
  HttpServer(const HttpServer&) = delete;
  HttpServer& operator=(const HttpServer&) = delete;

  std::uint16_t port() const;
  // Takes no new clients, answers what has come, and returns when that is done or the time is over.
  void drain(std::chrono::milliseconds limit);

 private:
  class Impl;
  explicit HttpServer(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace troupe
