// A connected stream socket that may be encrypted. Thread: one at a time.
#pragma once

#include <sys/socket.h>

#include <memory>
#include <span>

#include "core/auth/tls_session.h"
#include "core/os/fd.h"

namespace troupe {

// Does not own the socket. The results and errno are those of recv() and sendmsg(), with the restrictions
// that TlsSession states. Sending never raises SIGPIPE.
class SocketView {
 public:
  SocketView(int descriptor, TlsSession* tls = nullptr) : descriptor_(descriptor), tls_(tls) {}

  int descriptor() const { return descriptor_; }
  bool is_encrypted() const { return tls_ != nullptr; }

  ssize_t receive(void* to, std::size_t size, int flags) const {
    return tls_ != nullptr ? tls_->receive(to, size, flags) : ::recv(descriptor_, to, size, flags);
  }
  ssize_t send(std::span<const iovec> parts, int flags) const {
    if (tls_ != nullptr) return tls_->send(parts, flags);
    msghdr message{};
    message.msg_iov = const_cast<iovec*>(parts.data());
    message.msg_iovlen = parts.size();
    return ::sendmsg(descriptor_, &message, flags | MSG_NOSIGNAL);
  }
  ssize_t send(const void* bytes, std::size_t size, int flags) const {
    if (tls_ == nullptr) return ::send(descriptor_, bytes, size, flags | MSG_NOSIGNAL);
    iovec part{const_cast<void*>(bytes), size};
    return tls_->send({&part, 1}, flags);
  }

 private:
  int descriptor_;
  TlsSession* tls_;
};

// Owns the descriptor and the session.
class Socket {
 public:
  Socket() = default;
  Socket(UniqueFd descriptor, std::unique_ptr<TlsSession> tls = nullptr)
      : descriptor_(std::move(descriptor)), tls_(std::move(tls)) {}

  int get() const { return descriptor_.get(); }
  SocketView view() const { return {descriptor_.get(), tls_.get()}; }
  explicit operator bool() const { return static_cast<bool>(descriptor_); }
  void start_tls(std::unique_ptr<TlsSession> tls) { tls_ = std::move(tls); }
  void reset() { *this = Socket(); }

 private:
  UniqueFd descriptor_;
  std::unique_ptr<TlsSession> tls_;
};

}  // namespace troupe
