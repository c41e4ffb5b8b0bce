#include "runtime/agent/tasks/attached_process.h"

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <termios.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <optional>

#include "core/control/kj_error.h"
#include "core/os/child_process.h"
#include "runtime/agent/tasks/task_files.h"

namespace troupe::node_tasks {
namespace {

using StandardStreams = AttachedCommand::StandardStreams;

UniqueFd duplicate(const UniqueFd& file) { return UniqueFd(::fcntl(file.get(), F_DUPFD_CLOEXEC, 0)); }

void set_window_size(int terminal, std::uint16_t rows, std::uint16_t columns) {
  winsize size{rows, columns, 0, 0};
  ::ioctl(terminal, TIOCSWINSZ, &size);
}

bool open_pipes(StandardStreams& ours, StandardStreams& theirs) {
  for (std::size_t i = 0; i < ours.size(); ++i) {
    auto pipe = open_pipe();
    if (!pipe) return false;
    ours[i] = std::move(i == 0 ? pipe->writer : pipe->reader);
    theirs[i] = std::move(i == 0 ? pipe->reader : pipe->writer);
  }
  return true;
}

bool open_terminal(StandardStreams& ours, StandardStreams& theirs) {
  ours[0].reset(::posix_openpt(O_RDWR | O_NOCTTY | O_CLOEXEC));
  char name[64];
  if (!ours[0] || ::unlockpt(ours[0].get()) != 0 || ::ptsname_r(ours[0].get(), name, sizeof name) != 0)
    return false;
  theirs[0].reset(::open(name, O_RDWR | O_NOCTTY | O_CLOEXEC));
  if (!theirs[0]) return false;
  ours[1] = duplicate(ours[0]);
  theirs[1] = duplicate(theirs[0]);
  theirs[2] = duplicate(theirs[0]);
  return ours[1] && theirs[1] && theirs[2];
}

void adopt_stream(asio::posix::stream_descriptor& descriptor, UniqueFd file) {
  if (!file) return;
  descriptor.assign(file.release());
  descriptor.non_blocking(true);
}

}  // namespace

AttachedCommand::AttachedCommand(asio::io_context& io, UniqueFd supervisor, StandardStreams streams,
                                 bool is_terminal)
    : input_(io), outputs_{Descriptor(io), Descriptor(io)}, supervisor_(io), is_terminal_(is_terminal) {
  adopt_stream(supervisor_, std::move(supervisor));
  adopt_stream(input_, std::move(streams[0]));
  adopt_stream(outputs_[0], std::move(streams[1]));
  adopt_stream(outputs_[1], std::move(streams[2]));
}

kj::Promise<void> AttachedCommand::write(std::string_view bytes) {
  if (is_writing_) return kj_exception(Error(ErrorKind::invalid_argument, "another write is in flight"));
  if (!bytes.empty()) is_at_line_start_ = bytes.back() == '\n';
  while (!bytes.empty() && input_.is_open()) {
    ssize_t count = ::write(input_.native_handle(), bytes.data(), bytes.size());
    if (count > 0) {
      bytes.remove_prefix(static_cast<std::size_t>(count));
      input_bytes_ += static_cast<std::size_t>(count);
      continue;
    }
    if (errno != EAGAIN || is_hung_up(input_.native_handle())) break;
    is_writing_ = true;
    return when_ready(input_, Descriptor::wait_write)
        .attach(kj::defer([this] { is_writing_ = false; }))
        .then([this, bytes] { return write(bytes); });
  }
  input_bytes_ += bytes.size();
  return kj::READY_NOW;
}

kj::Promise<void> AttachedCommand::close_input() {
  if (!is_terminal_) input_.close();
  if (!is_terminal_ || is_input_closed_) return kj::READY_NOW;
  // On a terminal, the first Ctrl-D only submits an unfinished line.
  return write(is_at_line_start_ ? "\4" : "\4\4").then([this] { is_input_closed_ = true; });
}

void AttachedCommand::resize(std::uint16_t rows, std::uint16_t columns) {
  if (is_terminal_) set_window_size(input_.native_handle(), rows, columns);
}

// The supervisor sends the status after all processes have exited, so no output can follow it.
kj::Promise<void> AttachedCommand::read() {
  if (is_reading_) return kj_exception(Error(ErrorKind::invalid_argument, "another read is in flight"));
  read_status();
  for (std::size_t tried = 0; tried < outputs_.size(); ++tried) {
    std::size_t stream = std::exchange(next_stream_, 1 - next_stream_);
    if (!outputs_[stream].is_open()) continue;
    char buffer[1 << 16];
    ssize_t count = ::read(outputs_[stream].native_handle(), buffer, sizeof buffer);
    if (count > 0) {
      output_ = {output_.number + 1, std::string(buffer, static_cast<std::size_t>(count)), stream == 1};
      return kj::READY_NOW;
    }
    if (count == 0 || errno != EAGAIN) outputs_[stream].close();
  }
  if (status_) {
    output_ = {.number = output_.number + 1, .status = *status_};
    return kj::READY_NOW;
  }
  if (!supervisor_.is_open())
    return kj_exception(Error(ErrorKind::unavailable, "the command's supervisor exited unexpectedly"));
  next_stream_ = 0;
  is_reading_ = true;
  return when_ready(supervisor_, Descriptor::wait_read)
      .exclusiveJoin(when_ready(outputs_[0], Descriptor::wait_read))
      .exclusiveJoin(when_ready(outputs_[1], Descriptor::wait_read))
      .attach(kj::defer([this] { is_reading_ = false; }))
      .then([this] { return read(); });
}

void AttachedCommand::read_status() {
  if (!supervisor_.is_open()) return;
  std::int32_t status = 0;
  ssize_t count = ::read(supervisor_.native_handle(), &status, sizeof status);
  if (count < 0 && errno == EAGAIN) return;
  if (count == sizeof status) status_ = status;
  supervisor_.close();
}

Result<std::unique_ptr<AttachedCommand>> AttachedCommand::start(asio::io_context& io,
                                                                SupervisorStarter& starter,
                                                                const Launch& launch,
                                                                wire::ExecRequest::Reader request) {
  StandardStreams ours;
  StandardStreams theirs;
  if (launch.has_terminal) {
    if (!open_terminal(ours, theirs)) return system_error(errno, "cannot open a pseudo-terminal");
    set_window_size(ours[0].get(), request.getRows(), request.getColumns());
  } else if (!open_pipes(ours, theirs)) {
    return system_error(errno, "cannot create a pipe for the command");
  }
  int pair[2];
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0)
    return system_error(errno, "cannot create a socket for the command");
  UniqueFd supervisor(pair[0]);
  std::vector<UniqueFd> descriptors;
  descriptors.emplace_back(pair[1]);
  for (UniqueFd& stream : theirs) descriptors.push_back(std::move(stream));
  if (auto started = starter.start(launch, std::move(descriptors)); !started) return started.error();
  return std::make_unique<AttachedCommand>(io, std::move(supervisor), std::move(ours), launch.has_terminal);
}

}  // namespace troupe::node_tasks
