#include "actors/support/bridge/channel.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>

#include "troupe/errors.h"

namespace troupe::bridge {
namespace {

constexpr std::size_t kMaxLineBytes = std::size_t{16} << 20;

void wait_until_ready(int descriptor, short events, const Channel::OnIdle& on_idle) {
  pollfd ready{descriptor, events, 0};
  while (::poll(&ready, 1, static_cast<int>(Channel::kIdleInterval.count())) <= 0) on_idle();
}

bool is_temporary(ssize_t result) { return result < 0 && (errno == EINTR || errno == EAGAIN); }

}  // namespace

Channel::Channel() {
  try {
    listen();
  } catch (...) {
    close_all();
    throw;
  }
}

Channel::~Channel() { close_all(); }

void Channel::listen() {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  std::string path = directory_ + "/socket";
  if (path.size() >= sizeof address.sun_path) {
    open_directory_ = ::open(directory_.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (open_directory_ < 0) throw_failure(system_error(errno, "cannot open " + directory_));
    directory_ = "/proc/" + std::to_string(::getpid()) + "/fd/" + std::to_string(open_directory_);
    path = directory_ + "/socket";
  }
  std::memcpy(address.sun_path, path.c_str(), path.size() + 1);
  listener_ = ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (::bind(listener_, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0 ||
      ::listen(listener_, 1) != 0)
    throw_failure(system_error(errno, "cannot listen on " + path));
}

void Channel::close_all() {
  for (int descriptor : {listener_, connection_, open_directory_})
    if (descriptor >= 0) ::close(descriptor);
}

void Channel::accept(const OnIdle& on_idle) {
  while (connection_ < 0) {
    wait_until_ready(listener_, POLLIN, on_idle);
    connection_ = ::accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC);
    if (connection_ < 0 && !is_temporary(connection_))
      throw_failure(system_error(errno, "cannot accept a connection in " + directory_));
  }
}

void Channel::remove_directory() {
  std::error_code ignored;
  std::filesystem::remove_all(temporary_.path(), ignored);
}

bool Channel::send(std::string_view bytes, const OnIdle& on_idle) {
  while (!bytes.empty()) {
    ssize_t sent = ::send(connection_, bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (sent >= 0)
      bytes.remove_prefix(static_cast<std::size_t>(sent));
    else if (is_temporary(sent))
      wait_until_ready(connection_, POLLOUT, on_idle);
    else
      return false;
  }
  return true;
}

std::optional<std::string> Channel::receive_line(const OnIdle& on_idle) {
  std::size_t end = received_.find('\n');
  while (end == std::string::npos) {
    wait_until_ready(connection_, POLLIN, on_idle);
    char buffer[4096];
    ssize_t size = ::recv(connection_, buffer, sizeof buffer, 0);
    if (is_temporary(size)) continue;
    if (size <= 0 || received_.size() > kMaxLineBytes) return std::nullopt;
    std::size_t searched = received_.size();
    received_.append(buffer, static_cast<std::size_t>(size));
    end = received_.find('\n', searched);
  }
  std::string line = received_.substr(0, end);
  received_.erase(0, end + 1);
  return line;
}

std::optional<std::string> Channel::receive(std::size_t size, const OnIdle& on_idle) {
  std::string bytes = received_.substr(0, size);
  std::size_t filled = bytes.size();
  received_.erase(0, filled);
  bytes.resize(size);
  while (filled < size) {
    wait_until_ready(connection_, POLLIN, on_idle);
    ssize_t more = ::recv(connection_, bytes.data() + filled, size - filled, 0);
    if (is_temporary(more)) continue;
    if (more <= 0) return std::nullopt;
    filled += static_cast<std::size_t>(more);
  }
  return bytes;
}

void Channel::shut_down() { ::shutdown(connection_, SHUT_RDWR); }

}  // namespace troupe::bridge
