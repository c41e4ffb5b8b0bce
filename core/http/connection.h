// One client of the HTTP server, and the loop that it lives on.
//
// Owner of a connection: its loop, and the replies that are out. Thread: the loop's, but where it says any.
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

// What the loops of a server share.
struct HttpShared {
  HttpOptions options;
  HttpHandler handler;
  std::atomic<std::size_t> open{0};  // connections
  std::atomic<bool> is_draining{false};
  std::unique_ptr<AccessLog> log;  // null: none is kept
  // Null: clients speak plain HTTP. Thread: the first loop's.
  std::shared_ptr<const TlsIdentity> identity;
};

struct HttpLoop {
  using Clock = std::chrono::steady_clock;

  explicit HttpLoop(std::shared_ptr<HttpShared> with) : shared(std::move(with)) {}
  // That of the calling thread; null: it is none of them.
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
  Clock::time_point now = Clock::now();  // to a second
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
  void check_time();  // once a second
  void leave();       // closes, unless a request is being answered
  void close();       // whatever it does

  // Any thread; between a request and the end of its answer.
  void add_header(const HttpField& field);
  void answer(int status, std::string_view body, std::string_view type, HttpFields fields);
  void begin_stream(std::string_view type, HttpFields fields);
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
  bool fill_wire();  // false: nothing is to be sent
  void turn();       // looks at what has come, as far as that goes
  void serve();      // a whole request
  void refuse(int status, const std::string& why);
  void send(std::string bytes, bool is_last);  // any thread
  void take(std::string_view bytes, bool is_last);
  void flush();
  void has_written();
  bool has_key() const;
  void name_request();
  void insert_added_headers(std::string& head);
  void note(int status, std::size_t bytes);  // in the access log
  std::size_t left_to_send() const { return out_.size() + wire_.size() - sent_; }

  std::shared_ptr<HttpLoop> home_;
  HttpLoop& loop_;
  const HttpOptions& options_;
  asio::ip::tcp::socket socket_;
  HttpParser parser_;
  HttpRequest request_;
  std::vector<char> in_;
  std::size_t begin_ = 0, end_ = 0;  // of what has come and was not looked at
  std::string out_;                  // what is to be said next
  std::string wire_;                 // what is being sent, as the socket takes it
  std::size_t sent_ = 0;             // of that
  std::unique_ptr<Tls> tls_;
  std::vector<char> sealed_;   // what has come for it
  std::string client_;         // its address, for the log
  std::string added_headers_;  // Fields for the current response, each after a line break.
  bool is_encoded_ = false;    // They include Content-Encoding.
  std::size_t streamed_ = 0;   // bytes of the present answer
  HttpLoop::Clock::time_point limit_, asked_at_;
  HttpEnd after_ = HttpEnd::stays;  // the present answer
  bool is_head_ = false;            // its request was HEAD
  bool is_chunked_ = false;
  bool is_reading_ = false, is_writing_ = false, is_in_turn_ = false;
  bool is_busy_ = false;     // a request is being answered
  bool has_ended_ = false;   // the client sends nothing more
  bool closes_ = false;      // when all is sent
  bool has_spoken_ = false;  // TLS, as it should
  std::atomic<bool> is_gone_{false}, has_left_{false};
  std::atomic<std::size_t> unsent_{0};  // of a stream
};

}  // namespace troupe
