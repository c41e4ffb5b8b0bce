#include "core/control/readiness.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <memory>

#include "core/control/kj_error.h"

namespace troupe {

kj::Promise<void> when_ready(asio::posix::stream_descriptor& descriptor,
                             asio::posix::descriptor_base::wait_type type) {
  if (!descriptor.is_open()) return kj::NEVER_DONE;
  descriptor.cancel();
  auto ready = kj::newPromiseAndFulfiller<void>();
  auto fulfiller = std::make_shared<kj::Own<kj::PromiseFulfiller<void>>>(kj::mv(ready.fulfiller));
  descriptor.async_wait(type, [weak = std::weak_ptr(fulfiller)](const std::error_code&) {
    if (auto waiting = weak.lock()) (*waiting)->fulfill();
  });
  return ready.promise.attach(std::move(fulfiller));
}

RelaySocket::RelaySocket(asio::io_context& io, UniqueFd socket) : reader_(io), writer_(io) {
  UniqueFd copy(::fcntl(socket.get(), F_DUPFD_CLOEXEC, 0));
  reader_.assign(socket.release());
  if (copy) writer_.assign(copy.release());  // Otherwise, writes fail.
}

kj::Promise<void> RelaySocket::when_connected() {
  pollfd state{descriptor(), POLLOUT, 0};
  if (::poll(&state, 1, 0) > 0) return kj::READY_NOW;
  return when_ready(reader_, asio::posix::descriptor_base::wait_write).then([this] {
    return when_connected();
  });
}

kj::Promise<std::string> RelaySocket::read() {
  std::array<char, 1 << 17> buffer;
  ssize_t count = ::recv(descriptor(), buffer.data(), buffer.size(), MSG_DONTWAIT);
  if (count >= 0) return std::string(buffer.data(), static_cast<std::size_t>(count));
  if (errno != EAGAIN) return kj_exception(system_error(errno, "cannot read from the connection"));
  return when_ready(reader_, asio::posix::descriptor_base::wait_read).then([this] { return read(); });
}

kj::Promise<void> RelaySocket::write(std::string_view bytes) {
  while (!bytes.empty()) {
    ssize_t count = ::send(writer_.native_handle(), bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    if (count < 0 && errno != EAGAIN)
      return kj_exception(system_error(errno, "cannot write to the connection"));
    if (count < 0)
      return when_ready(writer_, asio::posix::descriptor_base::wait_write).then([this, bytes] {
        return write(bytes);
      });
    bytes.remove_prefix(static_cast<std::size_t>(count));
  }
  return kj::READY_NOW;
}

void RelaySocket::shut_down_writing() { ::shutdown(descriptor(), SHUT_WR); }

void RelaySocket::reset_on_close() {
  linger at_once{1, 0};
  ::setsockopt(descriptor(), SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
}

}  // namespace troupe
