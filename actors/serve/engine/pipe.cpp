#include "actors/serve/engine/pipe.h"

#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <asio/io_context.hpp>
#include <asio/local/stream_protocol.hpp>
#include <asio/write.hpp>

#include "actors/serve/engine/event_loop.h"

namespace troupe::serve {
namespace {

// All of its functions run on the engine loop.
class PipeSocket : public std::enable_shared_from_this<PipeSocket> {
 public:
  explicit PipeSocket(Pipe::Receiver receiver) : receiver_(std::move(receiver)) {}

  // Asio's own sockets would stay open in the replicas that this process starts.
  void connect(const asio::local::stream_protocol::endpoint& endpoint) {
    int descriptor = ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    std::error_code error;
    socket_.assign(endpoint.protocol(), descriptor, error);
    if (error && descriptor >= 0) ::close(descriptor);
    if (!error) socket_.connect(endpoint, error);  // It has a backlog, so this does not wait.
    if (error) return receiver_.on_end(false);
    read();
  }

  void write(std::string bytes) {
    unsent_ = unsent_.empty() ? std::move(bytes) : std::move(unsent_) + bytes;
    if (sending_.empty()) send();
  }

  void close() {
    std::error_code ignored;
    socket_.close(ignored);
  }

 private:
  void read() {
    socket_.async_read_some(asio::buffer(received_),
                            [self = shared_from_this()](std::error_code error, std::size_t size) {
                              if (error) return self->receiver_.on_end(false);
                              self->receiver_.on_bytes({self->received_.data(), size});
                              self->read();
                            });
  }

  // A failure also ends the reading, which reports it.
  void send() {
    sending_ = std::exchange(unsent_, {});
    if (sending_.empty()) return;
    asio::async_write(socket_, asio::buffer(sending_),
                      [self = shared_from_this()](std::error_code, std::size_t) { self->send(); });
  }

  const Pipe::Receiver receiver_;
  asio::local::stream_protocol::socket socket_{engine_loop()};
  std::array<char, std::size_t{64} << 10> received_{};
  std::string unsent_;
  std::string sending_;
};

class LocalPipe final : public Pipe {
 public:
  LocalPipe(const std::string& path, Receiver receiver)
      : socket_(std::make_shared<PipeSocket>(std::move(receiver))) {
    post_to_engine_loop(
        [socket = socket_, to = asio::local::stream_protocol::endpoint(path)] { socket->connect(to); });
  }
  ~LocalPipe() override {
    post_to_engine_loop([socket = std::move(socket_)] { socket->close(); });
  }
  LocalPipe(const LocalPipe&) = delete;
  LocalPipe& operator=(const LocalPipe&) = delete;

  void write(std::string bytes) override {
    run_on_engine_loop(
        [socket = socket_, bytes = std::move(bytes)]() mutable { socket->write(std::move(bytes)); });
  }

 private:
  std::shared_ptr<PipeSocket> socket_;
};

}  // namespace

std::unique_ptr<Pipe> open_local_pipe(const std::string& socket, Pipe::Receiver receiver) {
  return std::make_unique<LocalPipe>(socket, std::move(receiver));
}

}  // namespace troupe::serve
