#include "core/http/server.h"

#include <fmt/core.h>
#include <sys/socket.h>
#include <unistd.h>

#include <asio/post.hpp>
#include <asio/steady_timer.hpp>
#include <chrono>
#include <thread>
#include <vector>

#include "core/http/connection.h"
#include "core/os/signals.h"

namespace troupe {

using asio::ip::tcp;
using namespace std::chrono_literals;

class HttpServer::Impl {
 public:
  explicit Impl(std::shared_ptr<HttpShared> shared)
      : shared_(std::move(shared)), loops_(make_loops(shared_)) {}

  Result<void> listen() {
    std::error_code error;
    tcp::resolver resolver(first().io);
    auto found =
        resolver.resolve(options_.host, std::to_string(options_.port), tcp::resolver::passive, error);
    if (error || found.empty())
      return Error(ErrorKind::invalid_argument,
                   fmt::format("cannot resolve host {} to listen on", options_.host));
    // Most clients resolve "localhost" to 127.0.0.1.
    tcp::endpoint at = found.begin()->endpoint();
    for (const auto& one : found)
      if (one.endpoint().address().is_v4() && !at.address().is_v4()) at = one.endpoint();
    protocol_ = at.protocol();
    error = adopt(acceptor_, ::socket(protocol_.family(), SOCK_STREAM | kSocketFlags, 0));
    if (!error) acceptor_.set_option(tcp::acceptor::reuse_address(true), error);
    if (!error) acceptor_.bind(at, error);
    if (!error) acceptor_.listen(asio::socket_base::max_listen_connections, error);
    std::string place = options_.host + " port " + std::to_string(options_.port);
    if (error == asio::error::address_in_use)
      return Error(ErrorKind::already_exists,
                   fmt::format("{} is already in use; choose another port", place));
    if (error) return system_error(error.value(), "cannot listen on " + place);
    port = acceptor_.local_endpoint().port();
    return {};
  }

  void run() {
    accept();
    SignalsBlocked blocked;
    for (auto& loop : loops_) {
      tick(*loop, std::make_shared<asio::steady_timer>(loop->io));
      threads_.emplace_back([&loop = *loop] {
        HttpLoop::current() = &loop;
        loop.io.run();
      });
    }
  }

  void drain(std::chrono::milliseconds limit) {
    auto end = HttpLoop::Clock::now() + limit;
    asio::post(first().io, [this] { acceptor_.close(); });
    shared_->is_draining = true;
    while (shared_->open > 0 && HttpLoop::Clock::now() < end) {
      for (auto& loop : loops_) asio::post(loop->io, [&loop = *loop] { each(loop, &HttpConnection::leave); });
      std::this_thread::sleep_for(10ms);
    }
  }

  ~Impl() {
    for (auto& loop : loops_) loop->io.stop();
    for (auto& thread : threads_) thread.join();
    std::error_code none;
    acceptor_.close(none);
    // Outstanding replies will find their connection closed.
    for (auto& loop : loops_) {
      HttpLoop::current() = loop.get();
      each(*loop, &HttpConnection::close);
      {
        std::lock_guard lock(loop->posting);
        loop->has_ended = true;
      }
      loop->io.restart();
      loop->io.poll();  // Handlers that were posted in the meantime hold connections.
    }
    HttpLoop::current() = nullptr;
  }

  std::uint16_t port = 0;

 private:
  using Loops = std::vector<std::shared_ptr<HttpLoop>>;
  static Loops make_loops(const std::shared_ptr<HttpShared>& shared) {
    Loops out;
    for (int i = 0; i < std::max(shared->options.threads, 1); ++i)
      out.push_back(std::make_shared<HttpLoop>(shared));
    return out;
  }
  HttpLoop& first() { return *loops_.front(); }

  static void each(HttpLoop& loop, void (HttpConnection::*what)()) {
    // Connections may remove themselves from the set during the loop.
    std::vector<std::shared_ptr<HttpConnection>> all(loop.connections.begin(), loop.connections.end());
    for (auto& connection : all) ((*connection).*what)();
  }

  void tick(HttpLoop& loop, const std::shared_ptr<asio::steady_timer>& timer) {
    timer->expires_after(1s);
    timer->async_wait([this, &loop, timer](std::error_code error) {
      if (error) return;
      loop.now = HttpLoop::Clock::now();
      if (&loop == &first()) maintain_files();
      each(loop, &HttpConnection::check_time);
      tick(loop, timer);
    });
  }

  void maintain_files() {
    if (shared_->log) shared_->log->flush();
    if (!shared_->identity || !shared_->identity->is_outdated()) return;
    // If a file is only partly written, loading is retried in a second.
    if (auto renewed = TlsIdentity::load({options_.certificate, options_.certificate_key}))
      shared_->identity = std::move(*renewed);
  }

  // Asio's own sockets would leak into child processes, so that clients would never see them close.
  static constexpr int kSocketFlags = SOCK_CLOEXEC | SOCK_NONBLOCK;
  template <class Socket>
  std::error_code adopt(Socket& into, int descriptor) const {
    if (descriptor < 0) return {errno, asio::error::get_system_category()};
    std::error_code error;
    into.assign(protocol_, descriptor, error);
    if (error) ::close(descriptor);
    return error;
  }

  // Connections are assigned to the loops round-robin.
  void accept() {
    acceptor_.async_wait(tcp::acceptor::wait_read, [this](std::error_code error) {
      if (error == asio::error::operation_aborted || !acceptor_.is_open()) return;
      constexpr int kAtOnce = 64;
      for (int i = 0; i < kAtOnce && !error; ++i) {
        const auto& loop = loops_[next_ % loops_.size()];
        tcp::socket socket(loop->io);
        error = adopt(socket, ::accept4(acceptor_.native_handle(), nullptr, nullptr, kSocketFlags));
        if (error) break;
        ++next_;
        admit(loop, std::move(socket));
      }
      if (!error || error == asio::error::would_block || error == asio::error::connection_aborted)
        return accept();
      // The process is out of descriptors, so this client waits until another disconnects.
      pause_.expires_after(100ms);
      pause_.async_wait([this](std::error_code stopped) {
        if (!stopped) accept();
      });
    });
  }

  void admit(const std::shared_ptr<HttpLoop>& loop, tcp::socket socket) {
    if (++shared_->open > options_.connections) {
      constexpr std::string_view kFull =
          "HTTP/1.1 503 Service Unavailable\r\nRetry-After: 1\r\nConnection: close\r\nContent-Length: "
          "0\r\n\r\n";
      std::error_code none;
      socket.non_blocking(true, none);
      socket.write_some(asio::buffer(kFull), none);
      --shared_->open;
      return;
    }
    auto connection = std::make_shared<HttpConnection>(loop, std::move(socket));
    asio::post(loop->io, [&owner = *loop, connection] {
      owner.connections.insert(connection);
      connection->start();
    });
  }

  std::shared_ptr<HttpShared> shared_;
  const HttpOptions& options_ = shared_->options;
  Loops loops_;
  tcp protocol_ = tcp::v4();
  tcp::acceptor acceptor_{first().io};
  asio::steady_timer pause_{first().io};
  std::size_t next_ = 0;
  std::vector<std::thread> threads_;
};

HttpServer::HttpServer(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
HttpServer::~HttpServer() = default;

Result<std::unique_ptr<HttpServer>> HttpServer::start(HttpOptions options, HttpHandler handler) {
  auto shared = std::make_shared<HttpShared>();
  shared->options = std::move(options);
  shared->handler = std::move(handler);
  if (const HttpOptions& wanted = shared->options; !wanted.certificate.empty()) {
    auto identity = TlsIdentity::load({wanted.certificate, wanted.certificate_key});
    if (!identity) return identity.error();
    shared->identity = std::move(*identity);
  }
  if (const std::string& path = shared->options.access_log; !path.empty()) {
    auto log = AccessLog::open(path);
    if (!log) return log.error();
    shared->log = std::move(*log);
  }
  auto impl = std::make_unique<Impl>(std::move(shared));
  if (auto listening = impl->listen(); !listening) return listening.error();
  impl->run();
  return std::unique_ptr<HttpServer>(new HttpServer(std::move(impl)));
}

std::uint16_t HttpServer::port() const { return impl_->port; }
void HttpServer::drain(std::chrono::milliseconds limit) { impl_->drain(limit); }

}  // namespace troupe
