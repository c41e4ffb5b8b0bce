// A client connection of the HTTP server, and the event loop that runs it.
//
// Owner of a connection: its loop, and its outstanding replies. Thread: the loop's, unless noted otherwise.
#pragma once

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/post.hpp>
#include <atomic>
#include <chrono>
#include <memory>
#include <mutex>
#include <string>
#include <unordered_set>
#include <vector>

#include "core/http/access_log.h"
#include "core/http/server.h"
#include "core/http/tls.h"

namespace troupe {

// The state that the loops of a server share.
struct HttpShared {
  HttpOptions options;
  HttpHandler handler;
  std::atomic<std::size_t> open{0};  // The number of connections.
  std::atomic<bool> is_draining{false};
  std::unique_ptr<AccessLog> log;  // It is null if logging is off.
  // It is null for plain HTTP. Only the first loop's thread uses it.
  std::shared_ptr<const TlsIdentity> identity;
};

struct HttpLoop {
  using Clock = std::chrono::steady_clock;

  explicit HttpLoop(std::shared_ptr<HttpShared> with) : shared(std::move(with)) {}
  // Returns the loop of the calling thread, or null.
  static HttpLoop*& current();
  // Any thread. Once the server has ended, the work is dropped, because its connections would keep the loop
  // alive.
  template <class Work>
  void post(Work work) {
    std::lock_guard lock(posting);
    if (!has_ended) asio::post(io, std::move(work));
  }

  std::shared_ptr<HttpShared> shared;
  asio::io_context io{1};
  std::unordered_set<std::shared_ptr<HttpConnection>> connections;
  Clock::time_point now = Clock::now();  // It is accurate to a second.
  std::mutex posting;
  bool has_ended = false;  // Guarded by `posting`.
};

class HttpConnection : public std::enable_shared_from_this<HttpConnection> {
 public:
  HttpConnection(std::shared_ptr<HttpLoop> loop, asio::ip::tcp::socket socket);
  ~HttpConnection();
  HttpConnection(const HttpConnection&) = delete;
  HttpConnection& operator=(const HttpConnection&) = delete;

  void start();
  void check_time();  // Call it once a second.
  void leave();       // Closes the connection unless a request is in progress.
  void close();       // Closes it unconditionally.

  // Any thread may call these between a request and the end of its response.
  void add_header(const HttpField& field);
  void answer(int status, std::string_view body, std::string_view type, HttpFields fields);
  void begin_stream(int status, std::string_view type, HttpFields fields,
                    std::optional<std::uint64_t> length);
  void abort_stream() { is_aborted_ = true; }
  const std::string& peer() const { return peer_; }
  void append_stream(std::string_view part);
  bool write_stream(std::string_view part);
  std::size_t unsent() const { return unsent_; }
  void end_stream();
  bool is_gone() const { return is_gone_.load(std::memory_order_relaxed); }
  bool is_unwanted() const { return is_gone() || has_left_.load(std::memory_order_relaxed); }

 private:
  friend class HttpBurst;
  void read();
  void has_read(std::size_t size, bool has_ended, bool has_failed);
  Tls::State unseal(std::string_view sealed);
  bool fill_wire();  // Returns false if there is nothing to send.
  void turn();       // Processes as much buffered input as possible.
  void serve();      // Handles a complete request.
  void refuse(int status, const std::string& why);
  void send(std::string bytes, bool is_last);  // Thread-safe.
  void take(std::string_view bytes, bool is_last);
  void flush();
  void has_written();
  bool has_key() const;
  void name_request();
  void insert_added_headers(std::string& head);
  void note(int status, std::size_t bytes);  // Writes to the access log.
  std::size_t left_to_send() const { return out_.size() + wire_.size() - sent_; }

  std::shared_ptr<HttpLoop> owning_loop_;
  HttpLoop& loop_;
  const HttpOptions& options_;
  asio::ip::tcp::socket socket_;
  HttpParser parser_;
  HttpRequest request_;
  std::vector<char> in_;
  std::size_t begin_ = 0, end_ = 0;  // The unparsed range of `in_`.
  std::string out_;                  // The output that is sent next.
  std::string wire_;                 // The bytes that are being written to the socket.
  std::size_t sent_ = 0;             // The offset in `wire_`.
  std::unique_ptr<Tls> tls_;
  std::vector<char> sealed_;   // The received ciphertext.
  std::string client_;         // The client's address, for the log.
  std::string peer_;           // Its address and its port.
  std::string added_headers_;  // Fields for the current response, each after a line break.
  bool is_encoded_ = false;    // They include Content-Encoding.
  std::size_t streamed_ = 0;   // The bytes of the current response so far.
  HttpLoop::Clock::time_point limit_, asked_at_;
  HttpEnd after_ = HttpEnd::stays;  // What follows the current response.
  bool is_head_ = false;            // The current request is HEAD.
  bool is_chunked_ = false;
  bool is_aborted_ = false;
  int stream_status_ = 200;
  std::optional<std::uint64_t> stream_length_;
  bool is_reading_ = false, is_writing_ = false, is_in_turn_ = false;
  bool is_busy_ = false;       // A request is in progress.
  bool has_ended_ = false;     // The client sends no more data.
  bool closes_ = false;        // The connection closes after all output is sent.
  bool has_received_ = false;  // The first byte was checked for TLS.
  std::atomic<bool> is_gone_{false}, has_left_{false};
  std::atomic<std::size_t> unsent_{0};  // The buffered bytes of a streamed response.
};

}  // namespace troupe
