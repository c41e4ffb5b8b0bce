#include "runtime/agent/line_reader.h"

#include <fcntl.h>

#include <algorithm>
#include <asio/posix/stream_descriptor.hpp>
#include <asio/steady_timer.hpp>
#include <cerrno>
#include <string>

namespace troupe {
namespace {

constexpr int kReadsPerTurn = 4;
constexpr int kReadsPerDrain = 64;
constexpr std::size_t kReadSize = 16 << 10;

}  // namespace

struct LineReader::State : std::enable_shared_from_this<State> {
  State(asio::io_context& io, int fd, Line line, End end)
      : pipe(io, fd), rest(io), on_line(std::move(line)), on_end(std::move(end)) {}

  asio::posix::stream_descriptor pipe;
  asio::steady_timer rest;
  Line on_line;
  End on_end;
  std::string partial;
  bool closed = false;
  bool returned = false;  // a carriage return came last
  bool grown = false;     // since it was told as it stands
  bool resting = false;
  bool is_paused = false, is_waiting = false;

  void wait() {
    if (closed || is_paused || std::exchange(is_waiting, true)) return;
    pipe.async_wait(asio::posix::descriptor_base::wait_read,
                    [self = shared_from_this()](const std::error_code& bad) {
                      self->is_waiting = false;
                      if (self->closed || self->is_paused || bad) return;
                      if (self->read(kReadsPerTurn))
                        self->wait();
                      else
                        self->end();
                    });
  }

  // False at the end of the pipe.
  bool read(int times) {
    char buffer[kReadSize];
    for (int i = 0; i < times && !closed; ++i) {
      ssize_t n = ::read(pipe.native_handle(), buffer, sizeof buffer);
      if (n == 0) return false;
      if (n < 0) return errno == EAGAIN || errno == EINTR;
      take({buffer, static_cast<std::size_t>(n)});
    }
    return true;
  }

  void take(std::string_view bytes) {
    while (!bytes.empty() && !closed) {
      if (std::exchange(returned, false) && bytes.front() != '\n' && bytes.front() != '\r') partial = "\r";
      auto ends_it = [](char c) { return c == '\n' || c == '\r'; };
      auto end = static_cast<std::size_t>(std::find_if(bytes.begin(), bytes.end(), ends_it) - bytes.begin());
      bool whole = end != bytes.size();
      if (whole && bytes[end] == '\r' && partial.size() + end <= kLongest) {
        partial += bytes.substr(0, end);
        bytes.remove_prefix(end + 1);
        returned = grown = true;
        continue;
      }
      auto piece = bytes.substr(0, end);
      if (partial.size() + piece.size() > kLongest) {
        whole = true;
        piece = piece.substr(0, kLongest - partial.size());
        bytes.remove_prefix(piece.size());
      } else {
        bytes.remove_prefix(whole ? piece.size() + 1 : piece.size());
      }
      if (partial.empty() && whole) {
        on_line(piece, true);
        continue;
      }
      partial += piece;
      grown = true;
      if (whole) finish_line();
    }
    if (grown) tell_unfinished_later();
  }

  void tell_unfinished_later() {
    if (closed || std::exchange(resting, true)) return;
    rest.expires_after(kRest);
    rest.async_wait([self = shared_from_this()](const std::error_code& bad) {
      self->resting = false;
      if (!bad && !self->closed && std::exchange(self->grown, false)) self->on_line(self->partial, false);
    });
  }

  void finish_line() {
    std::string line = std::move(partial);
    partial.clear();
    returned = grown = false;
    if (!closed) on_line(line, true);
  }

  void end() {
    if (!partial.empty()) finish_line();
    if (closed) return;
    closed = true;
    std::error_code ignored;
    pipe.close(ignored);
    rest.cancel();
    auto done = std::move(on_end);
    if (done) done();
  }
};

LineReader::LineReader(asio::io_context& io, UniqueFd pipe, Line on_line, End on_end) {
  ::fcntl(pipe.get(), F_SETFL, ::fcntl(pipe.get(), F_GETFL) | O_NONBLOCK);
  state_ = std::make_shared<State>(io, pipe.release(), std::move(on_line), std::move(on_end));
  state_->wait();
}

LineReader::~LineReader() {
  state_->closed = true;
  std::error_code ignored;
  state_->pipe.close(ignored);
  state_->rest.cancel();
}

void LineReader::set_paused(bool is_paused) {
  state_->is_paused = is_paused;
  state_->wait();
}

void LineReader::drain() {
  if (state_->closed) return;
  state_->read(kReadsPerDrain);
  if (!state_->partial.empty()) state_->finish_line();
}

}  // namespace troupe
