#include "runtime/group/rank_dialer.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <poll.h>
#include <stddef.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>

#include "core/auth/handshake.h"
#include "core/auth/random.h"
#include "core/base/clock.h"
#include "core/codec/archive.h"
#include "core/control/address.h"

namespace troupe {
namespace {

constexpr std::int64_t kMs = 1'000'000;
constexpr std::int64_t kProofTime = 5'000 * kMs;  // of a stranger
constexpr std::int64_t kPause = 20 * kMs;         // before a connection that ended is tried again
constexpr int kMostSilent = 64;                   // connections beyond those that are expected
constexpr std::size_t kKeyBytes = 16, kHelloBytes = kKeyBytes + 4;
constexpr int kUnixBuffer = 4 << 20;  // bytes under way; the kernel may grant less

// The key names the socket: who knows it may try, where it is not known the machine or the network is
// another.
socklen_t unix_name(const std::string& key, sockaddr_un& name) {
  static const char prefix[] = "\0troupe-group-";
  name = {};
  name.sun_family = AF_UNIX;
  std::memcpy(name.sun_path, prefix, sizeof prefix - 1);
  std::memcpy(name.sun_path + sizeof prefix - 1, key.data(), key.size());
  return static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + sizeof prefix - 1 + key.size());
}

UniqueFd unix_socket() {
  UniqueFd socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  return socket;
}

void tune_unix(int fd) {
  if (::setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &kUnixBuffer, sizeof kUnixBuffer) != 0)
    ::setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &kUnixBuffer, sizeof kUnixBuffer);
}

}  // namespace

// A connection on its way. Reads no byte that belongs to what follows.
struct RankDialer::Attempt {
  Socket socket;
  int rank = -1;  // whom it was dialled to; of those accepted: who they say they are
  bool connecting = false;
  bool accepted = false;
  Address address;
  std::string key;
  std::optional<Token> token;            // It opens the dialed rank's listener.
  std::unique_ptr<Handshake> handshake;  // It is null once the peer is proven.
  bool writes = false;                   // It waits for the socket to become writable.
  std::string hello;                     // What is left to send, or what has been received.
  std::int64_t until = INT64_MAX, again = 0;
  std::string problem;

  bool dialled() const { return !accepted; }
};

RankDialer::RankDialer(int rank, int size, std::string host, std::optional<Token> token)
    : rank_(rank), size_(size), host_(std::move(host)), token_(std::move(token)) {}
RankDialer::~RankDialer() = default;

Result<std::string> RankDialer::listen() {
  if (!token_)
    return Error(ErrorKind::invalid_argument,
                 "a group of several ranks needs the cluster's token to connect");
  std::array<std::uint8_t, kKeyBytes> key;
  auto filled = random_bytes(key);
  if (!filled) return filled.error();
  key_.assign(key.begin(), key.end());
  Address address, bound;
  address.host = host_;
  auto listening = listen_on(address, bound);
  if (!listening)
    return Error(ErrorKind::unavailable,
                 fmt::format("rank {} cannot listen on {} for its group: {}; specify an address of this "
                             "machine, and check the open file limit (ulimit -n)",
                             rank_, host_, listening.error().message));
  tcp_ = std::move(*listening);
  sockaddr_un name;
  socklen_t size = unix_name(key_, name);
  unix_ = unix_socket();
  // Without it ranks of this machine use the port as well.
  if (::bind(unix_.get(), reinterpret_cast<sockaddr*>(&name), size) != 0 || ::listen(unix_.get(), size_) != 0)
    unix_.reset();
  for (int i = 1; i < size_; ++i) {
    reserved_.emplace_back(::fcntl(tcp_.get(), F_DUPFD_CLOEXEC, 0));
    if (!reserved_.back())
      return Error(ErrorKind::resource_exhausted,
                   fmt::format("rank {} has too few file descriptors for {} connections to its group: {}; "
                               "close files, or raise the limit (ulimit -n)",
                               rank_, size_ - 1, std::strerror(errno)));
  }
  Result<Token> token = token_->claim().empty() ? *token_ : Token::random();
  if (!token) return token.error();
  listener_token_ = *token;
  Writer to;
  encode(to, std::pair(key_ + (token_->claim().empty() ? "" : token->text()), bound.text()));
  return std::string(reinterpret_cast<const char*>(to.bytes().data()), to.size());
}

// Empty, or why it cannot be.
std::string RankDialer::dial(Attempt& attempt) {
  sockaddr_un name;
  socklen_t size = unix_name(attempt.key, name);
  UniqueFd near = unix_socket();
  if (::connect(near.get(), reinterpret_cast<sockaddr*>(&name), size) == 0) {
    tune_unix(near.get());
    attempt.socket = std::move(near);
    attempt.connecting = false;
  } else {
    near.reset();
    auto socket = start_connect(attempt.address);
    if (!socket) return socket.error().message;
    attempt.socket = std::move(*socket);
    attempt.connecting = true;
  }
  auto handshake = Handshake::as_client(attempt.socket.get(), *attempt.token, ServerKind::worker);
  if (!handshake) return handshake.error().message;
  attempt.handshake = std::move(*handshake);
  auto rank = static_cast<std::uint32_t>(rank_);
  attempt.hello = attempt.key + std::string(reinterpret_cast<const char*>(&rank), sizeof rank);
  attempt.writes = false;
  return "";
}

// Empty, or why none can be accepted any more.
std::string RankDialer::accept_all(int listening) {
  for (int i = 0; i < kMostSilent; ++i) {
    UniqueFd socket(::accept4(listening, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    int error = errno;
    int guests = 0;
    auto oldest = attempts_.end();
    for (auto it = attempts_.begin(); it != attempts_.end(); ++it) {
      if (it->dialled()) continue;
      if (guests++ == 0) oldest = it;
    }
    if (!socket) {
      // Who cannot be accepted keeps the port readable.
      if (error != EMFILE && error != ENFILE && error != ENOBUFS && error != ENOMEM) return "";
      if (guests == 0) return std::string("this rank cannot accept connections: ") + std::strerror(error);
      attempts_.erase(oldest);
      continue;
    }
    auto handshake = Handshake::as_server(socket.get(), *listener_token_, nullptr);
    if (!handshake) return handshake.error().message;
    listening == tcp_.get() ? tune_connection(socket.get()) : tune_unix(socket.get());
    if (guests >= size_ + kMostSilent) attempts_.erase(oldest);
    Attempt& attempt = attempts_.emplace_back();
    attempt.socket = std::move(socket);
    attempt.accepted = true;
    attempt.handshake = std::move(*handshake);
    attempt.until = steady_ns() + kProofTime;
  }
  return "";
}

RankDialer::Step RankDialer::advance(Attempt& attempt) {
  if (attempt.connecting) {
    pollfd ready{attempt.socket.get(), POLLOUT, 0};
    if (::poll(&ready, 1, 0) == 0) return Step::wait;
    auto connected = connect_result(attempt.socket.get(), attempt.address);
    if (!connected) {
      attempt.problem = connected.error().message;
      return Step::ended;
    }
    attempt.connecting = false;
  }
  Step step = attempt.handshake ? authenticate(attempt) : Step::done;
  return step == Step::done ? exchange_hello(attempt) : step;
}

RankDialer::Step RankDialer::authenticate(Attempt& attempt) {
  auto wait = attempt.handshake->advance();
  if (!wait) {
    if (wait.error().kind != ErrorKind::unavailable) attempt.problem = wait.error().message;
    return Step::ended;
  }
  attempt.writes = *wait == IoWait::writable;
  if (*wait != IoWait::none) return Step::wait;
  attempt.socket.start_tls(attempt.handshake->take_tls());
  attempt.handshake = nullptr;
  return Step::done;
}

RankDialer::Step RankDialer::exchange_hello(Attempt& attempt) {
  attempt.writes = attempt.dialled();
  while (attempt.dialled() ? !attempt.hello.empty() : attempt.hello.size() < kHelloBytes) {
    char bytes[kHelloBytes];
    ssize_t n = attempt.dialled()
                    ? attempt.socket.view().send(attempt.hello.data(), attempt.hello.size(), MSG_DONTWAIT)
                    : attempt.socket.view().receive(bytes, kHelloBytes - attempt.hello.size(), MSG_DONTWAIT);
    if (n < 0 && errno == EAGAIN) return Step::wait;
    if (n <= 0) return Step::ended;
    if (attempt.dialled())
      attempt.hello.erase(0, static_cast<std::size_t>(n));
    else
      attempt.hello.append(bytes, static_cast<std::size_t>(n));
  }
  return attempt.dialled() || admit(attempt) ? Step::done : Step::ended;
}

// Whether it is one of those who should come.
bool RankDialer::admit(Attempt& attempt) {
  std::uint32_t rank = 0;
  std::memcpy(&rank, attempt.hello.data() + kKeyBytes, sizeof rank);
  if (attempt.hello.compare(0, kKeyBytes, key_) != 0 || rank >= static_cast<std::uint32_t>(size_) ||
      rank <= static_cast<std::uint32_t>(rank_) || sockets_[rank])
    return false;
  attempt.rank = static_cast<int>(rank);
  return true;
}

RankDialer::Connected RankDialer::connect(const std::vector<std::string>& addresses, int wake,
                                          const std::function<std::int64_t()>& deadline,
                                          const std::function<bool()>& stop) {
  Connected result;
  reserved_.clear();
  sockets_.clear();
  sockets_.resize(static_cast<std::size_t>(size_));
  int left = size_ - 1;
  for (int to = 0; to < rank_ && result.problem.empty(); ++to) {
    Attempt& attempt = attempts_.emplace_back();
    attempt.rank = to;
    try {
      std::pair<std::string, std::string> theirs;
      const std::string& blob = addresses[static_cast<std::size_t>(to)];
      Reader from(std::as_bytes(std::span(blob.data(), blob.size())));
      decode(from, theirs);
      auto address = parse_address(theirs.second);
      Result<Token> token =
          theirs.first.size() > kKeyBytes ? Token::parse(theirs.first.substr(kKeyBytes)) : *token_;
      if (theirs.first.size() < kKeyBytes || !address || !token)
        throw DecodeError("it is not a valid rank address");
      attempt.key = theirs.first.substr(0, kKeyBytes);
      attempt.token = *token;
      attempt.address = *address;
      result.problem = dial(attempt);
    } catch (const std::exception& error) {
      result.problem = error.what();
    }
    if (!result.problem.empty()) result.missing = {to};
  }
  std::vector<pollfd> ready;
  while (left > 0 && result.problem.empty() && !stop()) {
    std::int64_t now = steady_ns(), until = deadline();
    if (now >= until) break;
    ready.assign({{wake, POLLIN, 0}, {tcp_.get(), POLLIN, 0}, {unix_.get(), POLLIN, 0}});
    for (Attempt& attempt : attempts_) {
      until = std::min(until, attempt.socket ? attempt.until : attempt.again);
      bool writes = attempt.connecting || attempt.writes;
      if (attempt.socket)
        ready.push_back({attempt.socket.get(), static_cast<short>(writes ? POLLOUT : POLLIN), 0});
    }
    auto pause = std::clamp<std::int64_t>((until - now) / kMs + 1, 0, 60'000);
    if (::poll(ready.data(), ready.size(), static_cast<int>(pause)) < 0 && errno != EINTR) {
      result.problem = system_error(errno, "poll failed").message;
      break;
    }
    std::uint64_t woken;
    if ((ready[0].revents & POLLIN) != 0) static_cast<void>(!::read(wake, &woken, sizeof woken));
    for (int i : {1, 2}) {
      if (result.problem.empty() && (ready[static_cast<std::size_t>(i)].revents & POLLIN) != 0)
        result.problem = accept_all(ready[static_cast<std::size_t>(i)].fd);
    }
    if (!result.problem.empty()) break;
    now = steady_ns();
    for (auto it = attempts_.begin(); it != attempts_.end();) {
      Attempt& attempt = *it;
      if (!attempt.socket && now >= attempt.again) {
        if (std::string problem = dial(attempt); !problem.empty()) {
          result.problem = problem;
          result.missing = {attempt.rank};
          break;
        }
      }
      Step step = attempt.socket ? advance(attempt) : Step::wait;
      bool guest = !attempt.dialled();
      if (step == Step::done) {
        sockets_[static_cast<std::size_t>(attempt.rank)] = std::move(attempt.socket);
        --left;
        it = attempts_.erase(it);
      } else if (guest && (step == Step::ended || now >= attempt.until)) {
        it = attempts_.erase(it);  // its own affair
      } else if (step == Step::ended && !attempt.problem.empty()) {
        result.problem = attempt.problem;
        result.missing = {attempt.rank};
        break;
      } else {
        // It may have dropped this connection to make room for others: who is dead refuses the next.
        if (step == Step::ended) {
          attempt.socket.reset();
          attempt.again = now + kPause;
        }
        ++it;
      }
    }
  }
  tcp_.reset();
  unix_.reset();
  attempts_.clear();
  if (left > 0 && result.missing.empty()) {
    for (int i = 0; i < size_; ++i)
      if (i != rank_ && !sockets_[static_cast<std::size_t>(i)]) result.missing.push_back(i);
  }
  result.sockets = std::move(sockets_);
  return result;
}

}  // namespace troupe
