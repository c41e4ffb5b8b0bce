#include "core/control/acceptor.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <asio/generic/stream_protocol.hpp>
#include <asio/posix/stream_descriptor.hpp>
#include <asio/steady_timer.hpp>
#include <cerrno>
#include <cstring>

#include "core/control/address.h"
#include "core/control/kj_error.h"
#include "core/os/forked.h"

namespace troupe {
namespace {

// When accept fails for want of descriptors or memory, trying again at once would spin.
constexpr auto kPause = std::chrono::milliseconds(50);

}  // namespace

// Shared with Asio handlers that may outlive the acceptor.
struct Acceptor::Watch : std::enable_shared_from_this<Watch> {
  Watch(asio::io_context& io, int fd, Acceptor& owner) : listening(io, fd), pause(io), owner(&owner) {}

  void wait() {
    listening.async_wait(asio::posix::stream_descriptor::wait_read,
                         [self = shared_from_this()](const std::error_code& error) {
                           if (!error && self->owner != nullptr) self->owner->accept_ready();
                         });
  }
  void wait_a_little() {
    pause.expires_after(kPause);
    pause.async_wait([self = shared_from_this()](const std::error_code& error) {
      if (!error && self->owner != nullptr) self->wait();
    });
  }

  asio::posix::stream_descriptor listening;
  asio::steady_timer pause;
  Acceptor* owner;
};

Acceptor::Acceptor(ControlLoop& loop, UniqueFd listening, Token token, Handler on_peer, ClaimCheck admits)
    : loop_(loop),
      token_(std::move(token)),
      on_peer_(std::move(on_peer)),
      admits_(std::move(admits)),
      proofs_(*this),
      watch_(std::make_shared<Watch>(loop.io(), listening.release(), *this)) {
  keep_from_forks(watch_->listening.native_handle());
  watch_->wait();
}

Acceptor::~Acceptor() noexcept(false) {
  watch_->owner = nullptr;
  std::error_code ignored;
  watch_->listening.close(ignored);
  watch_->pause.cancel();
}

void Acceptor::refuse(const std::string& why) {
  std::uint64_t dropped = 0;
  if (!refusals_.pass(std::chrono::steady_clock::now(), dropped)) return;
  std::string text = "refused a connection: " + why;
  if (dropped > 0) text += " (and " + std::to_string(dropped) + " more)";
  log(Level::warning, text);
}

void Acceptor::accept_ready() {
  constexpr int kAtOnce = 64;
  for (int i = 0; i < kAtOnce; ++i) {
    UniqueFd fd(::accept4(watch_->listening.native_handle(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (!fd) {
      if (errno == EINTR || errno == ECONNABORTED) continue;
      if (errno == EAGAIN || errno == EWOULDBLOCK) break;
      refuse(std::strerror(errno));
      watch_->wait_a_little();
      return;
    }
    if (unproven_ >= kMaxUnproven) {
      refuse(fmt::format("{} connections are already authenticating", kMaxUnproven));
      continue;
    }
    tune_connection(fd.get());
    prove(std::move(fd));
  }
  watch_->wait();
}

void Acceptor::prove(UniqueFd fd) {
  auto handshake = Handshake::as_server(fd.get(), token_, admits_);
  if (!handshake) return refuse(handshake.error().message);
  ++unproven_;
  auto stream = kj::heap<SocketStream>(loop_, std::move(fd));
  auto proved = stream->authenticate(std::move(*handshake));
  auto late = loop_.timer().afterDelay(kProofMs * kj::MILLISECONDS).then([]() -> kj::Promise<void> {
    return kj_exception(Error(ErrorKind::unauthenticated, "the peer did not authenticate in time"));
  });
  proofs_.add(proved.exclusiveJoin(kj::mv(late))
                  .then([this, stream = kj::mv(stream)]() mutable { on_peer_(kj::mv(stream)); })
                  .attach(kj::defer([this] { --unproven_; })));
}

void Acceptor::taskFailed(kj::Exception&& failure) { refuse(error_of(failure).message); }

}  // namespace troupe
