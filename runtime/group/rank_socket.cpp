#include "runtime/group/rank_socket.h"

#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

namespace troupe {
namespace {

constexpr std::size_t kAhead = 8 << 10;   // The read-ahead buffer, for headers and small messages.
constexpr std::size_t kAtOnce = 1 << 20;  // The limit per call, so that directions and peers take turns.

}  // namespace

RankSocket::RankSocket() : ahead_(std::make_unique_for_overwrite<std::byte[]>(kAhead)) {}

// Several small messages are sent with one system call.
bool RankSocket::write() {
  constexpr std::size_t kParts = 32;
  std::size_t total = 0;
  while (writable && !out.empty() && total < kAtOnce) {
    iovec parts[kParts];
    std::size_t count = 0, asked = 0;
    for (std::size_t i = 0; i < out.size() && count + 2 <= kParts && asked < kAtOnce; ++i) {
      Outgoing& message = out[i];
      std::size_t head = sizeof(Header) - std::min(message.sent, sizeof(Header));
      std::size_t body = message.sent + head - sizeof(Header);  // The payload bytes already sent.
      if (head != 0) parts[count++] = {reinterpret_cast<char*>(&message.header) + message.sent, head};
      if (message.header.bytes != body)
        parts[count++] = {const_cast<std::byte*>(message.from) + body, message.header.bytes - body};
      asked += head + message.header.bytes - body;
    }
    ssize_t n = socket.view().send({parts, count}, MSG_DONTWAIT);
    if (n < 0) {
      if (errno == EINTR) continue;
      if (errno == EAGAIN)
        writable = false;
      else
        lost = std::strerror(errno);
      break;
    }
    total += static_cast<std::size_t>(n);
    std::size_t ended = 0;
    for (auto left = static_cast<std::size_t>(n); left != 0;) {
      Outgoing& message = out[ended];
      std::size_t step = std::min(left, sizeof(Header) + message.header.bytes - message.sent);
      message.sent += step;
      left -= step;
      if (message.sent != sizeof(Header) + message.header.bytes) break;
      --message.whose->under_way;
      ++message.whose->ended;
      ++ended;
    }
    out.erase(out.begin(), out.begin() + static_cast<std::ptrdiff_t>(ended));
  }
  return total != 0;
}

bool RankSocket::read(std::deque<OpenMesh::Note>& notes) {
  bool moved = false;
  while (!in.empty() || listened || in_note()) {
    if (!in_message_) {
      if (end_ - begin_ < sizeof(Header)) {
        if (!read_ahead()) return moved;
        moved = true;
        continue;
      }
      if (!begin_message()) return moved;
    }
    std::size_t held = std::min<std::size_t>(end_ - begin_, header_.bytes - got_);
    if (held != 0) {
      std::memcpy(place() + got_, ahead_.get() + begin_, held);
      begin_ += held;
      got_ += held;
    }
    if (got_ < header_.bytes) {
      if (!read_payload()) return moved;
      moved = true;
    }
    if (got_ == header_.bytes) {
      end_message(notes);
      return true;
    }
  }
  return moved;
}

// Returns the number of bytes read, or 0 if none are available or the connection has ended.
std::size_t RankSocket::receive(std::byte* to, std::size_t capacity) {
  if (!readable) return 0;
  ssize_t n = 0;
  do {
    n = socket.view().receive(to, capacity, MSG_DONTWAIT);
  } while (n < 0 && errno == EINTR);
  if (n > 0) return static_cast<std::size_t>(n);
  if (n < 0 && errno == EAGAIN)
    readable = false;
  else
    lost = n == 0 ? "the connection was closed" : std::strerror(errno);
  return 0;
}

// Refills the read-ahead buffer.
bool RankSocket::read_ahead() {
  std::memmove(ahead_.get(), ahead_.get() + begin_, end_ - begin_);
  end_ -= std::exchange(begin_, 0);
  std::size_t capacity = kAhead - end_, got = receive(ahead_.get() + end_, capacity);
  // After a short read, epoll reports new data again, but not a close that it has already reported.
  if (got != 0 && got < capacity) readable = closing;
  end_ += got;
  return got != 0;
}

bool RankSocket::read_payload() {
  std::size_t got = receive(place() + got_, std::min<std::size_t>(header_.bytes - got_, kAtOnce));
  got_ += got;
  return got != 0;
}

// The messages of a connection arrive in the order in which both sides post them. A message without a posted
// receive stays in the socket, which applies backpressure to its sender.
bool RankSocket::begin_message() {
  std::memcpy(&header_, ahead_.get() + begin_, sizeof(Header));
  bool note = header_.tag == OpenMesh::kNote;
  auto place = std::find_if(in.begin(), in.end(), [&](auto& one) { return one.tag == header_.tag; });
  if (!note && place == in.end()) return false;
  std::size_t capacity = note ? OpenMesh::kMostOfNote : place->capacity;
  if (header_.bytes > capacity) {
    too_large = header_.bytes;
    return false;
  }
  if (note)
    note_.resize(header_.bytes);
  else
    std::rotate(in.begin(), place, place + 1);
  begin_ += sizeof(Header);
  in_message_ = true;
  got_ = 0;
  return true;
}

void RankSocket::end_message(std::deque<OpenMesh::Note>& notes) {
  if (in_note()) {
    notes.push_back({rank, std::exchange(note_, {})});
  } else {
    Transfers& whose = *in.front().whose;
    --whose.under_way;
    ++whose.ended;
    in.erase(in.begin());
  }
  in_message_ = false;
}

}  // namespace troupe
