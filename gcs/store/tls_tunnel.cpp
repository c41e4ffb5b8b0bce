#include "gcs/store/tls_tunnel.h"

#include <fcntl.h>

#include <asio/posix/stream_descriptor.hpp>
#include <cerrno>
#include <cstring>
#include <vector>

#include "core/auth/socket.h"

namespace troupe::gcs {

class TlsTunnel::Pump : public std::enable_shared_from_this<Pump> {
 public:
  using Descriptor = asio::posix::stream_descriptor;

  Pump(asio::io_context& io, UniqueFd server, UniqueFd client, std::unique_ptr<TlsSession> tls, End on_end)
      : server_(io, server.release()),
        client_(io, client.release()),
        tls_(std::move(tls)),
        on_end_(std::move(on_end)) {}

  void start() {
    wait(server_, Descriptor::wait_write, [this] {
      int number = 0;
      socklen_t size = sizeof number;
      ::getsockopt(server_.native_handle(), SOL_SOCKET, SO_ERROR, &number, &size);
      return number != 0 ? end(std::strerror(number)) : negotiate();
    });
  }

  void close() {
    on_end_ = nullptr;
    asio::error_code ignored;
    server_.close(ignored);
    client_.close(ignored);
  }

 private:
  static constexpr std::size_t kBufferBytes = 64 << 10;
  struct Direction {
    Descriptor* from;
    Descriptor* to;
    std::vector<char> bytes = std::vector<char>(kBufferBytes);
    std::size_t begin = 0;
    std::size_t end = 0;
  };

  void wait(Descriptor& descriptor, Descriptor::wait_type type, std::function<void()> next) {
    descriptor.async_wait(type, [self = shared_from_this(), next = std::move(next)](asio::error_code error) {
      if (!error && self->on_end_) next();
    });
  }

  void end(const std::string& why) {
    End on_end = on_end_;
    close();
    on_end(why);
  }

  void negotiate() {
    auto needed = tls_->handshake();
    if (!needed) return end(needed.error().message);
    if (*needed != IoWait::none)
      return wait(server_, *needed == IoWait::readable ? Descriptor::wait_read : Descriptor::wait_write,
                  [this] { negotiate(); });
    forward(requests_);
    if (on_end_) forward(replies_);
  }

  SocketView view(Descriptor* side) {
    return {side->native_handle(), side == &server_ ? tls_.get() : nullptr};
  }

  void forward(Direction& way) {
    for (;;) {
      bool reads = way.begin == way.end;
      ssize_t count =
          reads ? view(way.from).receive(way.bytes.data(), way.bytes.size(), MSG_DONTWAIT)
                : view(way.to).send(way.bytes.data() + way.begin, way.end - way.begin, MSG_DONTWAIT);
      if (count < 0 && errno == EAGAIN)
        return wait(reads ? *way.from : *way.to, reads ? Descriptor::wait_read : Descriptor::wait_write,
                    [this, &way] { forward(way); });
      if (count == 0) return end("the connection was closed");
      if (count < 0)
        return end(tls_->failure().empty() ? std::strerror(errno) : "TLS failed: " + tls_->failure());
      way.begin = reads ? 0 : way.begin + static_cast<std::size_t>(count);
      if (reads) way.end = static_cast<std::size_t>(count);
    }
  }

  Descriptor server_;
  Descriptor client_;
  std::unique_ptr<TlsSession> tls_;
  End on_end_;
  Direction requests_{&client_, &server_};
  Direction replies_{&server_, &client_};
};

Result<std::unique_ptr<TlsTunnel>> TlsTunnel::start(asio::io_context& io, int socket,
                                                    const CertificateFiles& files, const std::string& host,
                                                    End on_end) {
  auto context = TlsContext::load(files);
  if (!context) return context.error();
  UniqueFd server(::fcntl(socket, F_DUPFD_CLOEXEC, 0));
  int pair[2];
  if (!server || ::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) != 0)
    return system_error(errno, "cannot create a socket for TLS");
  UniqueFd ours(pair[0]);
  UniqueFd theirs(pair[1]);
  auto tls = context->connect_to_host(server.get(), host);
  if (!tls) return tls.error();
  if (::dup3(theirs.get(), socket, O_CLOEXEC) < 0)
    return system_error(errno, "cannot create a socket for TLS");
  auto pump =
      std::make_shared<Pump>(io, std::move(server), std::move(ours), std::move(*tls), std::move(on_end));
  pump->start();
  return std::unique_ptr<TlsTunnel>(new TlsTunnel(std::move(pump)));
}

TlsTunnel::~TlsTunnel() { pump_->close(); }

}  // namespace troupe::gcs
