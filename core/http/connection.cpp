#include "core/http/connection.h"

#include <algorithm>
#include <asio/buffer.hpp>
#include <charconv>
#include <cstring>
#include <random>

#include "core/http/compression.h"

namespace troupe {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kBuffer = std::size_t{16} << 10;
constexpr std::size_t kMaxUnsent = std::size_t{1} << 20;
constexpr std::size_t kWorthPacking = 1024;  // In bytes.
constexpr std::size_t kUsualHead = 192;
constexpr auto kHalfClosing = 100ms;
constexpr auto kLingering = 2s;  // Lets a client that is still sending read the error.

std::string error_body(std::string_view why) {
  std::string out = "{\"error\":\"";
  for (char c : why) {
    if (c == '"' || c == '\\') out += '\\';
    out += static_cast<unsigned char>(c) < 0x20 ? ' ' : c;
  }
  return out += "\"}";
}

// Clients choose the request ID, so it is limited to characters that are safe in a header and a log.
bool is_name(std::string_view text) {
  constexpr std::size_t kLongest = 128;
  return !text.empty() && text.size() <= kLongest &&
         std::all_of(text.begin(), text.end(), [](char c) { return c > 0x20 && c < 0x7f; });
}

}  // namespace

HttpLoop*& HttpLoop::current() {
  thread_local HttpLoop* mine = nullptr;
  return mine;
}

HttpConnection::HttpConnection(std::shared_ptr<HttpLoop> loop, asio::ip::tcp::socket socket)
    : owning_loop_(std::move(loop)),
      loop_(*owning_loop_),
      options_(loop_.shared->options),
      socket_(std::move(socket)),
      parser_(options_.limits),
      in_(kBuffer) {
  if (const auto& identity = loop_.shared->identity) {
    tls_ = std::make_unique<Tls>(*identity);
    sealed_.resize(kBuffer);
  }
}

HttpConnection::~HttpConnection() { --loop_.shared->open; }

void HttpConnection::start() {
  std::error_code none;
  socket_.set_option(asio::ip::tcp::no_delay(true), none);
  socket_.non_blocking(true, none);
  limit_ = loop_.now + options_.idle;
  asio::ip::tcp::endpoint remote = socket_.remote_endpoint(none);
  client_ = remote.address().to_string();
  peer_ = client_ + " " + std::to_string(remote.port()) + (tls_ ? " tls" : "");
  read();
}

void HttpConnection::read() {
  if (is_reading_ || has_ended_ || is_gone()) return;
  if (begin_ == end_) begin_ = end_ = 0;
  if (end_ == in_.size()) {
    std::memmove(in_.data(), in_.data() + begin_, end_ - begin_);
    end_ -= begin_;
    begin_ = 0;
    if (end_ == in_.size()) {
      std::size_t max = options_.limits.header + kBuffer;
      if (is_busy_ || in_.size() >= max) return;  // Further requests wait in the client.
      in_.resize(std::min(2 * in_.size(), max));
    }
  }
  is_reading_ = true;
  auto free_space = tls_ ? asio::buffer(sealed_) : asio::buffer(in_.data() + end_, in_.size() - end_);
  socket_.async_read_some(free_space, [self = shared_from_this()](std::error_code error, std::size_t size) {
    self->is_reading_ = false;
    self->has_read(size, error == asio::error::eof, error && error != asio::error::eof);
  });
}

// Decrypts the bytes and buffers the plaintext.
Tls::State HttpConnection::unseal(std::string_view sealed) {
  std::string plain;
  Tls::State state = tls_->open(sealed, plain);
  if (in_.size() - end_ < plain.size()) {
    std::memmove(in_.data(), in_.data() + begin_, end_ - begin_);
    end_ -= std::exchange(begin_, 0);
    in_.resize(std::max(in_.size(), end_ + plain.size()));
  }
  std::copy(plain.begin(), plain.end(), in_.begin() + static_cast<std::ptrdiff_t>(end_));
  end_ += plain.size();
  return state;
}

void HttpConnection::has_read(std::size_t size, bool has_ended, bool has_failed) {
  if (is_gone()) return;
  if (tls_ && size > 0 && !closes_) {
    if (!std::exchange(has_received_, true) && !Tls::begins_with(sealed_[0])) {
      tls_.reset();
      refuse(400, "this port requires HTTPS: use https://");
      return flush();
    }
    Tls::State state = unseal({sealed_.data(), std::exchange(size, 0)});
    has_ended = has_ended || state == Tls::State::ended;
    closes_ = state == Tls::State::failed;
    if (closes_) return flush();  // Sends the reason.
  }
  has_ended_ = has_ended;
  end_ += size;
  // A client that half-closes the connection right after its request is still waiting for the response.
  if (has_ended && is_busy_ && HttpLoop::Clock::now() - asked_at_ > kHalfClosing) has_left_ = true;
  if (has_failed) return close();
  if (closes_) {  // Further input is discarded.
    begin_ = end_ = 0;
    return has_ended_ && left_to_send() == 0 ? close() : read();
  }
  bool was_idle = parser_.state() == HttpParser::State::idle;
  if (!is_busy_ && (was_idle || parser_.state() == HttpParser::State::body))
    limit_ = loop_.now + options_.patience;
  turn();
}

void HttpConnection::turn() {
  is_in_turn_ = true;
  while (!is_busy_ && !closes_ && begin_ < end_ && left_to_send() < kMaxUnsent) {
    std::size_t used = parser_.feed({in_.data() + begin_, end_ - begin_}, request_);
    begin_ += used;
    if (parser_.state() == HttpParser::State::failed) {
      refuse(parser_.status(), parser_.why());
    } else if (parser_.state() == HttpParser::State::complete) {
      serve();
    } else {
      if (parser_.expects_continue()) out_ += "HTTP/1.1 100 Continue\r\n\r\n";
      if (used == 0) break;
    }
  }
  is_in_turn_ = false;
  bool was_held_up = left_to_send() >= kMaxUnsent;
  flush();
  if (is_gone()) return;
  if (was_held_up && left_to_send() == 0 && !closes_) return turn();
  if (has_ended_ && !is_busy_ && left_to_send() == 0) return close();
  if (!is_busy_ && parser_.state() == HttpParser::State::idle && left_to_send() == 0)
    limit_ = loop_.now + options_.idle;
  read();
}

bool HttpConnection::has_key() const {
  return options_.key.empty() || has_bearer_key(request_.header("authorization"), options_.key);
}

void HttpConnection::serve() {
  is_busy_ = true;
  asked_at_ = HttpLoop::Clock::now();
  after_ = loop_.shared->is_draining ? HttpEnd::closes : parser_.end();
  is_head_ = request_.method() == "HEAD";
  name_request();
  HttpReply reply(shared_from_this());
  if (has_key())
    loop_.shared->handler(request_, std::move(reply));
  else
    reply.send(401, error_body("this server requires an API key: send Authorization: Bearer KEY"),
               "application/json", {{"WWW-Authenticate", "Bearer"}});
}

void HttpConnection::name_request() {
  if (std::string_view given = request_.header("x-request-id"); is_name(given)) {
    request_.id_ = given;
    return;
  }
  thread_local std::mt19937_64 random{std::random_device()()};
  constexpr char kDigits[] = "0123456789abcdef";
  std::uint64_t number = random();
  request_.id_.resize(16);
  for (char& digit : request_.id_) {
    digit = kDigits[number & 15];
    number >>= 4;
  }
}

void HttpConnection::note(int status, std::size_t bytes) {
  AccessLog* log = loop_.shared->log.get();
  if (log == nullptr) return;
  std::string target(request_.path());
  if (!request_.query().empty()) (target += '?') += request_.query();
  std::chrono::duration<double> time = HttpLoop::Clock::now() - asked_at_;
  log->add({client_, request_.method(), target, request_.header("user-agent"), request_.header("referer"),
            request_.id(), is_gone() ? 499 : status, bytes, request_.id().empty() ? 0 : time.count()});
}

void HttpConnection::refuse(int status, const std::string& why) {
  after_ = HttpEnd::closes;
  std::string body = options_.format_error ? options_.format_error(request_.path(), status, why) : "";
  if (body.empty()) body = error_body(why);
  note(status, body.size());
  append_http_head(out_, status, "application/json", static_cast<std::int64_t>(body.size()), after_, {});
  out_ += body;
  closes_ = true;
}

void HttpConnection::add_header(const HttpField& field) {
  append_http_field(added_headers_, field);
  is_encoded_ = is_encoded_ || equals_ignoring_case(field.name, "content-encoding");
}

void HttpConnection::insert_added_headers(std::string& head) {
  if (added_headers_.empty()) return;
  head.insert(head.size() - std::string_view("\r\n\r\n").size(), added_headers_);
  added_headers_.clear();
  is_encoded_ = false;
}

void HttpConnection::answer(int status, std::string_view body, std::string_view type, HttpFields fields) {
  std::string packed, bytes;
  std::string_view encoding;
  if (body.size() >= kWorthPacking && !is_encoded_)
    encoding = accepted_encoding(request_.header("accept-encoding"));
  if (!encoding.empty()) body = packed = compress(body, encoding);
  bool is_here = HttpLoop::current() == &loop_;
  std::string& out = is_here ? out_ : bytes;
  if (!is_here) bytes.reserve(kUsualHead + body.size());
  auto size = static_cast<std::int64_t>(body.size());
  note(status, body.size());
  append_http_head(out, status, type, size, after_, fields, request_.id());
  insert_added_headers(out);
  if (!encoding.empty()) {
    out.insert(out.size() - 2,
               "Vary: Accept-Encoding\r\nContent-Encoding: " + std::string(encoding) + "\r\n");
  }
  if (!is_head_) out += body;
  if (is_here)
    take({}, true);
  else
    send(std::move(bytes), true);
}

void HttpConnection::begin_stream(int status, std::string_view type, HttpFields fields,
                                  std::optional<std::uint64_t> length) {
  if (status == 204 || status == 304) is_head_ = true;  // These have no body either.
  if (is_head_ && status != 200 && !length) length = 0;
  is_chunked_ = !length && !parser_.is_old();
  if (!length && !is_chunked_) after_ = HttpEnd::closes;
  stream_status_ = status;
  stream_length_ = length;
  std::string bytes;
  std::int64_t size = length ? static_cast<std::int64_t>(*length) : is_chunked_ ? kInChunks : kUntilTheEnd;
  append_http_head(bytes, status, type, size, after_, fields, request_.id());
  insert_added_headers(bytes);
  streamed_ = 0;
  send(std::move(bytes), false);
}

void HttpConnection::append_stream(std::string_view part) {
  if (stream_length_ && streamed_ + part.size() > *stream_length_) is_aborted_ = true;
  if (part.empty() || is_head_ || is_aborted_ || is_gone()) return;
  std::string bytes;
  if (is_chunked_) {
    char size[24];
    bytes.append(size, std::to_chars(size, size + sizeof size, part.size(), 16).ptr);
    ((bytes += "\r\n") += part) += "\r\n";
  } else {
    bytes = part;
  }
  streamed_ += part.size();
  unsent_ += bytes.size();
  send(std::move(bytes), false);
}

bool HttpConnection::write_stream(std::string_view part) {
  append_stream(part);
  std::size_t before = unsent_;
  while (HttpLoop::current() != &loop_ && before > kMaxUnsent && !is_gone()) {
    unsent_.wait(before);
    before = unsent_;
  }
  return !is_unwanted();
}

void HttpConnection::end_stream() {
  note(stream_status_, streamed_);
  if (!is_head_ && stream_length_.value_or(streamed_) != streamed_) is_aborted_ = true;
  if (is_aborted_) after_ = HttpEnd::closes;
  send(is_chunked_ && !is_head_ && !is_aborted_ ? "0\r\n\r\n" : "", true);
}

void HttpConnection::take(std::string_view bytes, bool is_last) {
  if (is_gone()) return;
  out_ += bytes;
  if (is_last) {
    is_busy_ = false;
    closes_ = closes_ || after_ == HttpEnd::closes;
    parser_.next(request_);
  }
  if (is_in_turn_) return;
  if (is_last)
    turn();
  else
    flush();
}

bool HttpConnection::fill_wire() {
  if (sent_ < wire_.size()) return true;
  sent_ = 0;
  if (wire_.capacity() > kMaxUnsent)
    std::string().swap(wire_);
  else
    wire_.clear();
  if (tls_)
    tls_->seal(std::exchange(out_, {}), wire_);
  else
    wire_.swap(out_);
  return !wire_.empty();
}

void HttpConnection::flush() {
  if (is_writing_ || is_gone()) return;
  while (fill_wire()) {
    std::error_code error;
    std::size_t size = socket_.write_some(asio::buffer(wire_.data() + sent_, wire_.size() - sent_), error);
    if (error == asio::error::would_block || error == asio::error::try_again) {
      is_writing_ = true;
      limit_ = loop_.now + options_.patience;
      socket_.async_wait(asio::ip::tcp::socket::wait_write,
                         [self = shared_from_this()](std::error_code failure) {
                           self->is_writing_ = false;
                           if (failure) return self->close();
                           self->has_written();
                         });
      return;
    }
    if (error) return close();
    sent_ += size;
    if (std::size_t waiting = unsent_; waiting > 0) {
      unsent_ -= std::min(waiting, size);
      unsent_.notify_all();
    }
  }
  if (!closes_) return;
  std::error_code none;
  // Only a reset tells a client of HTTP/1.0 that a response without a length is incomplete.
  if (is_aborted_ && !is_chunked_ && !stream_length_) {
    socket_.set_option(asio::socket_base::linger(true, 0), none);
    return close();
  }
  if (tls_) socket_.write_some(asio::buffer(tls_->end()), none);
  socket_.shutdown(asio::ip::tcp::socket::shutdown_send, none);
  limit_ = loop_.now + kLingering;
  begin_ = end_ = 0;
  if (has_ended_)
    close();
  else
    read();
}

void HttpConnection::has_written() {
  flush();
  if (left_to_send() == 0 && !is_gone() && !closes_) turn();
}

void HttpConnection::check_time() {
  bool waits_for_client = !is_busy_ || left_to_send() > 0;
  if (!waits_for_client || loop_.now < limit_) return;
  auto state = parser_.state();
  if (!is_busy_ && !closes_ && (state == HttpParser::State::header || state == HttpParser::State::body)) {
    refuse(408, "timed out waiting for the request");
    return flush();
  }
  close();
}

void HttpConnection::leave() {
  if (!is_busy_ && left_to_send() == 0) close();
}

void HttpConnection::close() {
  if (is_gone_.exchange(true)) return;
  unsent_ = 0;
  unsent_.notify_all();
  std::error_code none;
  socket_.close(none);
  loop_.connections.erase(shared_from_this());
}

HttpStream::~HttpStream() {
  if (connection_) connection_->end_stream();
}

bool HttpStream::write(std::string_view part) { return connection_->write_stream(part); }

void HttpStream::append(std::string_view part) { connection_->append_stream(part); }

std::size_t HttpStream::unsent() const { return connection_->unsent(); }

bool HttpStream::is_unwanted() const { return connection_->is_unwanted(); }

void HttpStream::abort() { connection_->abort_stream(); }

HttpReply::~HttpReply() {
  if (connection_)
    connection_->answer(500, error_body("the handler did not send a response"), "application/json", {});
}

void HttpReply::add_header(std::string_view name, std::string_view value) {
  connection_->add_header({name, value});
}

void HttpReply::send(int status, std::string_view body, std::string_view type, HttpFields fields) {
  std::exchange(connection_, nullptr)->answer(status, body, type, fields);
}

HttpStream HttpReply::stream(std::string_view type, HttpFields fields) {
  auto connection = std::exchange(connection_, nullptr);
  connection->begin_stream(200, type, fields, std::nullopt);
  return HttpStream(std::move(connection));
}

HttpStream HttpReply::stream_with(int status, std::string_view type, std::optional<std::uint64_t> length) {
  auto connection = std::exchange(connection_, nullptr);
  connection->begin_stream(status, type, {}, length);
  return HttpStream(std::move(connection));
}

const std::string& HttpReply::client() const { return connection_->peer(); }

bool HttpReply::is_unwanted() const { return connection_->is_unwanted(); }

}  // namespace troupe
