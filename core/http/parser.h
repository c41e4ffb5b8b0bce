// Parses complete requests from a connection's bytes. It enforces limits, joins chunks and decompresses.
//
// Owner and thread: the connection's.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "core/http/message.h"

namespace troupe {

struct HttpLimits {
  std::size_t header = std::size_t{64} << 10;  // The bytes of the request line and all fields.
  std::size_t body = std::size_t{256} << 20;   // The bytes after decompression.
};

class HttpParser {
 public:
  enum class State {
    idle,      // No byte of the next request has arrived.
    header,    // The header is incomplete.
    body,      // The body is incomplete.
    complete,  // Call next() after responding.
    failed,    // Respond with status() and why(), and close, because the framing is lost.
  };

  explicit HttpParser(HttpLimits limits);
  ~HttpParser();

  // Returns the number of bytes consumed. Pass the remainder again, followed by new input.
  std::size_t feed(std::string_view bytes, HttpRequest& request);
  void next(HttpRequest& request);

  State state() const { return state_; }
  HttpEnd end() const;  // Whether the client wants to keep the connection.
  bool is_old() const;  // HTTP/1.0, which has no chunked encoding.
  // Returns true once if the client waits for "100 Continue" before it sends the body.
  bool expects_continue();
  int status() const { return status_; }
  const std::string& why() const { return why_; }

 private:
  class Reading;
  void fail(int status, std::string why);
  void unpack(HttpRequest& request);

  HttpLimits limits_;
  std::unique_ptr<Reading> reading_;
  State state_ = State::idle;
  int status_ = 0;
  std::string why_;
};

}  // namespace troupe
