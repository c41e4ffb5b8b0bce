// An HTTP server with keep-alive, pipelining, chunked encoding, compression and streamed events.
//
//   auto server = HttpServer::start({.port = 8000}, [](const HttpRequest& request, HttpReply reply) {
//     reply.send(200, "{\"path\":\"" + std::string(request.path()) + "\"}");
//   });
//
// The handler runs on a server thread that serves many clients. It either responds at once, or keeps the
// reply and responds later from any thread. Move work that takes over a millisecond to another thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/error.h"
#include "core/http/message.h"
#include "core/http/parser.h"

namespace troupe {

class HttpConnection;

// A streamed response, which ends when this object is destroyed. Move-only. Thread: any, one at a time.
class HttpStream {
 public:
  explicit HttpStream(std::shared_ptr<HttpConnection> connection) : connection_(std::move(connection)) {}
  HttpStream(HttpStream&&) noexcept = default;
  HttpStream& operator=(HttpStream&&) noexcept = default;
  ~HttpStream();
  // Blocks while a megabyte is unsent. Returns false if the client has disconnected.
  bool write(std::string_view part);
  // Never waits. The caller limits the memory with unsent().
  void append(std::string_view part);
  std::size_t unsent() const;  // The bytes that the operating system has not taken yet.
  bool is_unwanted() const;    // As in HttpReply.
  // Makes the response end by closing the connection, so that the client knows that it is incomplete.
  void abort();

 private:
  std::shared_ptr<HttpConnection> connection_;
};

// Responds to one request. Move-only, and any thread may use it. An unused reply responds with status 500.
class HttpReply {
 public:
  explicit HttpReply(std::shared_ptr<HttpConnection> connection) : connection_(std::move(connection)) {}
  HttpReply(HttpReply&&) noexcept = default;
  HttpReply& operator=(HttpReply&&) noexcept = default;
  ~HttpReply();

  // Adds a header field to the response. A Content-Encoding field turns the server's own compression off.
  void add_header(std::string_view name, std::string_view value);
  // Invalidates the request.
  void send(int status, std::string_view body, std::string_view type = "application/json",
            HttpFields fields = {});
  HttpStream stream(std::string_view type = "text/event-stream", HttpFields fields = {});
  // With a length, the response has that Content-Length, and is aborted if the parts have another total.
  HttpStream stream_with(int status, std::string_view type, std::optional<std::uint64_t> length);
  // Returns the client's IP address and port, and the word "tls" for HTTPS, separated by spaces.
  const std::string& client() const;
  // Returns whether the client has disconnected, so that it will not read the response.
  bool is_unwanted() const;

 private:
  std::shared_ptr<HttpConnection> connection_;
};

// Batches the responses that this thread sends in its scope, so that each server thread is woken only once,
// by the destructor. The scope must not block.
class HttpBurst {
 public:
  HttpBurst();
  ~HttpBurst();
  HttpBurst(const HttpBurst&) = delete;
  HttpBurst& operator=(const HttpBurst&) = delete;

 private:
  friend class HttpConnection;
  struct Answers;  // The responses for one server thread.
  std::vector<Answers> held_;
  HttpBurst* outer_;
};

using HttpHandler = std::function<void(const HttpRequest&, HttpReply)>;

struct HttpOptions {
  std::string host = "127.0.0.1";  // A name or an address. "0.0.0.0" listens on all interfaces.
  std::uint16_t port = 0;          // With 0, a free port is chosen.
  int threads = 1;
  std::string key{};              // If it is set, clients must send "Authorization: Bearer KEY".
  std::string certificate{};      // A PEM file that enables HTTPS. It is reloaded when it changes.
  std::string certificate_key{};  // The private key's file, unless `certificate` has the key.
  std::string access_log{};       // If it is set, this file gets a line for each request.
  HttpLimits limits{};
  std::size_t connections = 10'000;   // The maximum number. Further clients get status 503.
  std::chrono::seconds idle{75};      // An idle connection is closed after this time.
  std::chrono::seconds patience{30};  // The timeout for a stalled client or an unfinished header.
  // Returns the JSON for a request that the server itself rejects, or an empty string for {"error": why}. The
  // path is empty if it has not been read.
  std::function<std::string(std::string_view path, int status, const std::string& why)> format_error{};
};

// The destructor closes all connections at once. Thread-safe.
class HttpServer {
 public:
  // Fails with already_exists if the port is in use, and with invalid_argument for a bad host or file.
  static Result<std::unique_ptr<HttpServer>> start(HttpOptions options, HttpHandler handler);
  ~HttpServer();
  HttpServer(const HttpServer&) = delete;
  HttpServer& operator=(const HttpServer&) = delete;

  std::uint16_t port() const;
  // Stops accepting clients, and waits up to `limit` for the requests in progress.
  void drain(std::chrono::milliseconds limit);

 private:
  class Impl;
  explicit HttpServer(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace troupe
