#include "runtime/objects/transfer/bytes.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <string>
#include <vector>

#include "runtime/objects/object_region.h"

namespace troupe {
namespace {

Error ended(const char* what, int error) {
  if (error == EAGAIN || error == EWOULDBLOCK)
    return Error(ErrorKind::unavailable,
                 fmt::format("{}: no data was transferred for {} s", what, kPullSilenceMs / 1000));
  return Error(
      ErrorKind::unavailable,
      std::string(what) + ": " + (error == 0 ? "the peer closed the connection" : std::strerror(error)));
}

Result<void> send_all(SocketView socket, const void* data, std::size_t size, int flags) {
  auto* at = static_cast<const char*>(data);
  while (size > 0) {
    ssize_t n = socket.send(at, size, flags);
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) return ended("sending an object", errno);
    at += n;
    size -= static_cast<std::size_t>(n);
  }
  return {};
}

Result<void> receive_all(SocketView socket, void* data, std::size_t size) {
  auto* at = static_cast<char*>(data);
  while (size > 0) {
    ssize_t n = socket.receive(at, size, 0);
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) return ended("receiving an object", n == 0 ? 0 : errno);
    at += n;
    size -= static_cast<std::size_t>(n);
  }
  return {};
}

Result<void> send_head(SocketView socket, PullHead::Kind kind, std::uint64_t bytes, std::uint64_t confirmed,
                       bool more) {
  PullHead head{kind, 0, bytes, confirmed};
  return send_all(socket, &head, sizeof head, more ? MSG_MORE : 0);
}

Result<void> send_from(SocketView socket, const PullSource& source, std::uint64_t from, std::uint64_t size) {
  if (socket.is_encrypted() && source.bytes != nullptr) return send_all(socket, source.bytes + from, size, 0);
  if (socket.is_encrypted()) {
    std::vector<std::byte> buffer(size);
    if (auto read = ObjectRegion{.offset = source.offset, .file = source.file}.read(from, buffer); !read)
      return read;
    return send_all(socket, buffer.data(), size, 0);
  }
  auto at = static_cast<off_t>(source.offset + from);
  while (size > 0) {
    ssize_t n = ::sendfile(socket.descriptor(), source.file, &at, size);
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) return ended("sending an object", n == 0 ? 0 : errno);
    size -= static_cast<std::uint64_t>(n);
  }
  return {};
}

Result<void> receive_into(SocketView socket, const PullTarget& target, std::uint64_t at, std::uint64_t size) {
  if (target.bytes == nullptr) {
    std::vector<std::byte> buffer(std::min<std::uint64_t>(size, 256 << 10));
    for (std::uint64_t done = 0; done < size; done += buffer.size()) {
      buffer.resize(std::min<std::uint64_t>(buffer.size(), size - done));
      if (auto got = receive_all(socket, buffer.data(), buffer.size()); !got) return got;
      auto written = ObjectRegion{.offset = target.offset, .file = target.file}.write(at + done, buffer);
      if (!written) return written;
    }
    return {};
  }
#ifdef MADV_POPULATE_READ
  // At once, and not page by page while the kernel copies. Pages that are there cost next to nothing.
  auto start = reinterpret_cast<std::uintptr_t>(target.bytes + at) & ~std::uintptr_t{4095};
  auto stop = reinterpret_cast<std::uintptr_t>(target.bytes + at + size);
  (void)::madvise(reinterpret_cast<void*>(start), stop - start, MADV_POPULATE_READ);
#endif
  return receive_all(socket, target.bytes + at, size);
}

// Reads acknowledgements: those that are there, or at least one more.
Result<void> take_acknowledgements(SocketView socket, bool wait, std::uint64_t sent,
                                   std::uint64_t& confirmed) {
  for (;;) {
    std::uint64_t up_to = 0;
    ssize_t n = socket.receive(&up_to, sizeof up_to, wait ? 0 : MSG_DONTWAIT);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0 && !wait && (errno == EAGAIN || errno == EWOULDBLOCK)) return {};
    if (n <= 0) return ended("waiting for an acknowledgement", n == 0 ? 0 : errno);
    auto taken =
        receive_all(socket, reinterpret_cast<char*>(&up_to) + n, sizeof up_to - static_cast<std::size_t>(n));
    if (!taken) return taken;
    if (up_to < confirmed || up_to > sent)
      return Error(ErrorKind::unavailable, "the receiver acknowledged bytes that were not sent");
    confirmed = up_to;
    wait = false;
  }
}

}  // namespace

Result<void> prepare_pull_socket(int socket) {
  int flags = ::fcntl(socket, F_GETFL);
  if (flags < 0 || ::fcntl(socket, F_SETFL, flags & ~O_NONBLOCK) < 0)
    return system_error(errno, "cannot set a socket to blocking mode");
  timeval silence{kPullSilenceMs / 1000, kPullSilenceMs % 1000 * 1000};
  if (::setsockopt(socket, SOL_SOCKET, SO_RCVTIMEO, &silence, sizeof silence) < 0 ||
      ::setsockopt(socket, SOL_SOCKET, SO_SNDTIMEO, &silence, sizeof silence) < 0) {
    return system_error(errno, "cannot set a socket timeout");
  }
  return {};
}

void refuse_pull(SocketView socket, const Error& why) {
  std::string text = why.message.substr(0, kLongestPullText);
  if (send_head(socket, PullHead::failed, text.size(), 0, true))
    (void)send_all(socket, text.data(), text.size(), 0);
}

Result<void> send_object(SocketView socket, const PullSource& source, std::uint64_t from) {
  if (from > source.size) {
    Error why(ErrorKind::unavailable, fmt::format("offset {} is beyond the end of the object", from));
    refuse_pull(socket, why);
    return why;
  }
  if (auto sent = send_head(socket, PullHead::size, source.size, from, false); !sent) return sent;
  std::uint64_t sent = from, confirmed = from;
  auto broken = [&](Filling::State state) {
    if (!state.broken) return false;
    refuse_pull(socket, Error(ErrorKind::unavailable, "the transfer of its own copy failed"));
    return true;
  };
  const Error broke(ErrorKind::unavailable, "the transfer of the relayed copy failed");
  // Counts as confirmed only if the memory still was this object's when the word came.
  auto take = [&](bool wait) -> Result<void> {
    std::uint64_t acknowledged = confirmed;
    if (auto taken = take_acknowledgements(socket, wait, sent, acknowledged); !taken) return taken;
    if (source.filling && broken(source.filling->state())) return broke;
    confirmed = acknowledged;
    return {};
  };
  while (confirmed < source.size) {
    if (sent == source.size || sent - confirmed >= kPullAhead * kPullChunk) {
      if (auto taken = take(true); !taken) return taken;
      continue;
    }
    std::uint64_t there = source.size;
    if (source.filling) {
      auto state = source.filling->wait_beyond(sent, std::chrono::milliseconds(kPullKeepAliveMs));
      if (broken(state)) return broke;
      there = state.bytes;
    }
    if (auto taken = take(false); !taken) return taken;
    std::uint64_t piece = std::min(there > sent ? there - sent : 0, kPullChunk);
    if (auto done = send_head(socket, PullHead::data, piece, confirmed, piece > 0); !done) return done;
    if (auto done = send_from(socket, source, sent, piece); !done) return done;
    sent += piece;
  }
  return send_head(socket, PullHead::end, 0, confirmed, false);
}

Result<void> receive_object(SocketView socket, const ObjectId& id, const PullTarget& target,
                            Filling& filling) {
  std::uint64_t kept = filling.state().bytes, there = kept;
  PullRequest request;
  request.cluster = id.cluster;
  request.node = id.node.value;
  request.number = id.number;
  request.from = kept;
  if (auto asked = send_all(socket, &request, sizeof request, 0); !asked) return asked;
  auto nonsense = [](const char* what) {
    return Error(ErrorKind::unavailable, fmt::format("protocol error from the source: {}", what));
  };
  bool sized = false;
  for (;;) {
    PullHead head;
    if (auto got = receive_all(socket, &head, sizeof head); !got) return got;
    if (head.kind == PullHead::failed) {
      if (head.bytes > kLongestPullText) return nonsense("the error message is too long");
      std::string text(head.bytes, ' ');
      if (auto got = receive_all(socket, text.data(), text.size()); !got) return got;
      return Error(ErrorKind::unavailable, "the source: " + text);
    }
    if (head.confirmed < kept || head.confirmed > there) return nonsense("it confirmed an invalid offset");
    if (head.kind == PullHead::size) {
      if (head.bytes != target.size) return nonsense("the object size does not match");
      sized = true;
      continue;
    }
    if (!sized) return nonsense("the object size is missing");
    if (head.confirmed > kept) filling.advance(kept = head.confirmed);
    if (head.kind == PullHead::end) {
      if (kept != target.size) return nonsense("the stream finished before all bytes were sent");
      return {};
    }
    if (head.kind != PullHead::data || head.bytes > target.size - there)
      return nonsense("it sent more bytes than the object has");
    if (head.bytes == 0) continue;
    if (auto got = receive_into(socket, target, there, head.bytes); !got) return got;
    there += head.bytes;
    if (auto told = send_all(socket, &there, sizeof there, 0); !told) return told;
  }
}

}  // namespace troupe
