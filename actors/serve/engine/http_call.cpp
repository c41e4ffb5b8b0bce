#include "actors/serve/engine/http_call.h"

#include <fmt/core.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <asio/generic/stream_protocol.hpp>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/local/stream_protocol.hpp>
#include <asio/write.hpp>
#include <boost/beast/http/basic_parser.hpp>
#include <limits>

#include "actors/serve/engine/event_loop.h"

namespace troupe::serve {
namespace {

using Protocol = asio::generic::stream_protocol;

class ResponseParser final : public boost::beast::http::basic_parser<false> {
 public:
  ResponseParser() {
    constexpr std::uint32_t kMaxHeaderBytes = 64 << 10;
    eager(true);
    header_limit(kMaxHeaderBytes);
    body_limit(std::numeric_limits<std::uint64_t>::max());
  }

  // Takes the next bytes, or none at the end of the connection. Returns false for an invalid response.
  bool feed(std::string_view bytes) {
    ErrorCode error;
    if (bytes.empty() && !is_header_done()) return false;
    if (bytes.empty()) put_eof(error);
    unparsed_ += bytes;
    while (!unparsed_.empty() && !is_done() && !error)
      unparsed_.erase(0, put({unparsed_.data(), unparsed_.size()}, error));
    unparsed_.shrink_to_fit();
    return !error || error == boost::beast::http::error::need_more;
  }

  EnginePart part;  // Its data has been parsed and not yet taken.

 private:
  using ErrorCode = boost::beast::error_code;
  using Text = boost::beast::string_view;

  void on_request_impl(boost::beast::http::verb, Text, Text, int, ErrorCode&) override {}
  void on_response_impl(int status, Text, int, ErrorCode&) override { part.status = status; }
  void on_field_impl(boost::beast::http::field name, Text, Text value, ErrorCode&) override {
    if (name == boost::beast::http::field::content_type) part.type.assign(value.data(), value.size());
  }
  // Only recent versions of Beast declare this function.
  void on_trailer_field_impl(boost::beast::http::field, Text, Text, ErrorCode&) {}
  void on_header_impl(ErrorCode&) override {}
  void on_body_init_impl(const boost::optional<std::uint64_t>&, ErrorCode&) override {}
  std::size_t on_body_impl(Text body, ErrorCode&) override {
    part.data.append(body.data(), body.size());
    return body.size();
  }
  void on_chunk_header_impl(std::uint64_t, Text, ErrorCode&) override {}
  std::size_t on_chunk_body_impl(std::uint64_t, Text body, ErrorCode& error) override {
    return on_body_impl(body, error);
  }
  void on_finish_impl(ErrorCode&) override {}

  std::string unparsed_;
};

std::string format_request(const EngineAddress& address, const EngineRequest& request) {
  std::string out = fmt::format("{} {} HTTP/1.1\r\nHost: 127.0.0.1:{}\r\nConnection: close\r\n",
                                request.body.empty() ? "GET" : "POST", request.path, address.port);
  if (!request.id.empty()) out += fmt::format("X-Request-Id: {}\r\n", request.id);
  if (!request.body.empty())
    out += fmt::format("Content-Type: {}\r\nContent-Length: {}\r\n",
                       request.type.empty() ? "application/json" : request.type, request.body.size());
  return out.append("\r\n").append(request.body);
}

Protocol::endpoint endpoint_of(const EngineAddress& address) {
  if (!address.socket.empty()) return asio::local::stream_protocol::endpoint(address.socket);
  return asio::ip::tcp::endpoint(asio::ip::address_v4::loopback(), address.port);
}

// All of its functions run on the engine loop.
class EngineConnection : public std::enable_shared_from_this<EngineConnection> {
 public:
  explicit EngineConnection(std::string request) : request_(std::move(request)) {}

  // Asio's own sockets would stay open in the engines that this process starts.
  void connect(const Protocol::endpoint& endpoint) {
    int descriptor = ::socket(endpoint.protocol().family(), SOCK_STREAM | SOCK_CLOEXEC, 0);
    std::error_code error;
    socket_.assign(endpoint.protocol(), descriptor, error);
    if (error && descriptor >= 0) ::close(descriptor);
    if (!error) socket_.non_blocking(true, error);
    if (error) return on_connect(error);
    socket_.async_connect(endpoint,
                          [self = shared_from_this()](std::error_code result) { self->on_connect(result); });
  }

  void read(EngineCall::OnPart on_part) {
    on_part_ = std::move(on_part);
    receive();
  }

  void close() {
    std::error_code ignored;
    socket_.close(ignored);
    on_part_ = nullptr;
  }

 private:
  void on_connect(std::error_code error) {
    is_connecting_ = false;
    if (error) {
      parser_.part.state = EnginePart::State::unreachable;
    } else {
      // A server may respond before it has read the request, so only the response decides about failure.
      asio::async_write(
          socket_, asio::buffer(request_),
          [self = shared_from_this()](std::error_code, std::size_t) { std::string().swap(self->request_); });
    }
    receive();
  }

  void receive() {
    static std::array<char, std::size_t{16} << 10> buffer;  // All connections share it.
    if (is_connecting_ || !on_part_) return;
    EnginePart& part = parser_.part;
    while (part.state == EnginePart::State::more && part.data.empty()) {
      std::error_code error;
      std::size_t size = socket_.read_some(asio::buffer(buffer), error);
      if (error == asio::error::would_block) {
        return socket_.async_wait(Protocol::socket::wait_read,
                                  [self = shared_from_this()](std::error_code) { self->receive(); });
      }
      if ((error && error != asio::error::eof) || !parser_.feed({buffer.data(), size}))
        part.state = EnginePart::State::lost;
      else if (parser_.is_done())
        part.state = EnginePart::State::complete;
    }
    std::exchange(on_part_, nullptr)({part.state, part.status, part.type, std::exchange(part.data, {})});
  }

  Protocol::socket socket_{engine_loop()};
  std::string request_;
  ResponseParser parser_;
  EngineCall::OnPart on_part_;
  bool is_connecting_ = true;
};

class HttpCall final : public EngineCall {
 public:
  HttpCall(const EngineAddress& address, const EngineRequest& request)
      : connection_(std::make_shared<EngineConnection>(format_request(address, request))) {
    post_to_engine_loop([connection = connection_, to = endpoint_of(address)] { connection->connect(to); });
  }
  ~HttpCall() override {
    post_to_engine_loop([connection = std::move(connection_)] { connection->close(); });
  }
  HttpCall(const HttpCall&) = delete;
  HttpCall& operator=(const HttpCall&) = delete;

  void read(OnPart on_part) override {
    post_to_engine_loop([connection = connection_, on_part = std::move(on_part)]() mutable {
      connection->read(std::move(on_part));
    });
  }

 private:
  std::shared_ptr<EngineConnection> connection_;
};

}  // namespace

std::unique_ptr<EngineCall> start_http_call(const EngineAddress& address, const EngineRequest& request) {
  return std::make_unique<HttpCall>(address, request);
}

}  // namespace troupe::serve
