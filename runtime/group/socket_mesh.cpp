#include "runtime/group/socket_mesh.h"

#include <fmt/core.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <deque>

#include "core/base/clock.h"
#include "core/link/polling.h"
#include "core/os/fd.h"
#include "runtime/group/mesh_state.h"
#include "runtime/group/rank_dialer.h"
#include "runtime/group/rank_socket.h"

namespace troupe {
namespace {

constexpr int kEvents = 64;

using Transfers = OpenMesh::Transfers;

class SocketMesh final : public OpenMesh {
 public:
  SocketMesh(int rank, int size, std::string host, std::optional<Token> token)
      : rank_(rank),
        size_(size),
        meeting_(rank, size, std::move(host), std::move(token)),
        wake_(::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)),
        epoll_(::epoll_create1(EPOLL_CLOEXEC)) {}
  ~SocketMesh() override { close(); }

  Result<std::string> address() override;
  bool connect(const std::vector<std::string>& addresses) override;
  std::unique_ptr<Buffer> buffer(void* memory, std::size_t bytes) override;
  void set_deadline(std::int64_t deadline_ns) override {
    if (state_.set_deadline(deadline_ns)) wake();
  }
  void hurry(std::int64_t idle_ns) override {
    state_.hurry(idle_ns);
    if (idle_ns != 0) wake();
  }
  std::int64_t deadline() const override { return state_.deadline(); }
  void abort(const Error& why) override { fail({why, {}, false}); }
  bool failed() const override { return state_.failed(); }
  std::optional<MeshFailure> failure() const override { return state_.failure(); }
  void close() override;

  void send(int to, std::uint64_t tag, const std::byte* from, std::size_t bytes, Transfers& whose) override;
  void recv(int from, std::uint64_t tag, std::byte* to, std::size_t room, Transfers& whose) override;
  void listen(int peer, bool on) override;
  std::optional<Note> take_note() override;
  bool advance(std::int64_t until) override;
  void wake() override {
    woken_.store(true, std::memory_order_release);
    std::uint64_t one = 1;
    static_cast<void>(!::write(wake_.get(), &one, sizeof one));
  }
  std::vector<int> closed_peers() const override;

  // What was begun for it leaves now, if nothing is before it.
  void flush(int to) {
    if (!failed() && peer(to).out.size() == 1) write(peer(to));
  }
  // Until one of them has ended, and takes it off.
  bool wait(Transfers& whose);
  void forget(const Transfers& whose);

 private:
  RankSocket& peer(int rank) { return peers_[static_cast<std::size_t>(rank)]; }
  void activate(RankSocket& peer) {
    if (!std::exchange(peer.active, true)) active_.push_back(peer.rank);
  }
  bool move_all();  // whether anything moved
  bool write(RankSocket& peer) { return checked(peer, peer.write()); }
  bool read(RankSocket& peer) { return checked(peer, peer.read(notes_)); }
  bool checked(const RankSocket& peer, bool moved);
  void sleep(std::int64_t until);
  bool look();
  bool take_events(int timeout_ms);

  void fail(MeshFailure failure) {
    if (state_.fail(std::move(failure))) wake();
  }
  void fail_lost(const std::string& what, int peer);

  const int rank_, size_;
  RankDialer meeting_;
  const UniqueFd wake_, epoll_;
  std::vector<RankSocket> peers_;
  std::vector<int> active_;  // ranks with messages under way, or listened to
  std::deque<Note> notes_;   // that nobody has taken
  PollingPolicy polling_;
  std::atomic<bool> woken_{false};
  MeshState state_;
};

class SocketBuffer final : public Mesh::Buffer {
 public:
  SocketBuffer(SocketMesh& mesh, void* memory) : mesh_(mesh), memory_(static_cast<std::byte*>(memory)) {}
  ~SocketBuffer() override {
    if (sends_.under_way != 0) mesh_.forget(sends_);
    if (recvs_.under_way != 0) mesh_.forget(recvs_);
  }

  void send(int peer, std::uint64_t tag, std::size_t offset, std::size_t bytes) override {
    mesh_.send(peer, tag, memory_ + offset, bytes, sends_);
    mesh_.flush(peer);
  }
  void recv(int peer, std::uint64_t tag, std::size_t offset, std::size_t bytes) override {
    mesh_.recv(peer, tag, memory_ + offset, bytes, recvs_);
  }
  bool wait_send() override { return mesh_.wait(sends_); }
  bool wait_recv() override { return mesh_.wait(recvs_); }
  bool idle() const override { return sends_.under_way == 0 && recvs_.under_way == 0; }

 private:
  SocketMesh& mesh_;
  std::byte* const memory_;
  Transfers sends_, recvs_;
};

// ---- connecting ----

Result<std::string> SocketMesh::address() {
  if (size_ == 1) return std::string();
  if (!wake_ || !epoll_)
    return Error(
        ErrorKind::resource_exhausted,
        fmt::format(
            "rank {} has too few file descriptors for its group; close files, or raise the limit (ulimit -n)",
            rank_));
  return meeting_.listen();
}

bool SocketMesh::connect(const std::vector<std::string>& addresses) {
  if (size_ == 1) return !failed();
  auto made =
      meeting_.connect(addresses, wake_.get(), [this] { return deadline(); }, [this] { return failed(); });
  if (failed()) return false;
  if (!made.problem.empty()) {
    fail({Error(ErrorKind::unavailable,
                fmt::format(
                    "rank {} cannot connect to {}: the peer exited, or left the group after an error ({})",
                    rank_, list_ranks(made.missing), made.problem)),
          made.missing, true});
  } else if (!made.missing.empty()) {
    fail({Error(ErrorKind::deadline_exceeded, list_ranks(made.missing) + " did not connect in time"),
          made.missing, false});
  }
  if (failed()) return false;
  peers_.resize(static_cast<std::size_t>(size_));
  epoll_event event{EPOLLIN, {}};
  event.data.u32 = static_cast<std::uint32_t>(rank_);
  bool good = ::epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, wake_.get(), &event) == 0;
  for (int i = 0; i < size_; ++i) {
    if (i == rank_) continue;
    RankSocket& to = peer(i);
    to.rank = i;
    to.socket = std::move(made.sockets[static_cast<std::size_t>(i)]);
    event.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET;
    event.data.u32 = static_cast<std::uint32_t>(i);
    good &= ::epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, to.socket.get(), &event) == 0;
  }
  if (!good) fail({system_error(errno, "epoll_ctl failed"), {}, false});
  return !failed();
}

// ---- messages ----

std::unique_ptr<Mesh::Buffer> SocketMesh::buffer(void* memory, std::size_t) {
  return std::make_unique<SocketBuffer>(*this, memory);
}

void SocketMesh::send(int to, std::uint64_t tag, const std::byte* from, std::size_t bytes, Transfers& whose) {
  ++whose.under_way;
  if (failed()) return;
  RankSocket& p = peer(to);
  p.out.push_back({&whose, {tag, bytes}, from});
  activate(p);
}

void SocketMesh::recv(int from, std::uint64_t tag, std::byte* to, std::size_t room, Transfers& whose) {
  ++whose.under_way;
  if (failed()) return;
  RankSocket& p = peer(from);
  p.in.push_back({&whose, tag, to, room});
  activate(p);
}

void SocketMesh::forget(const Transfers& whose) {
  for (RankSocket& p : peers_) {
    std::erase_if(p.out, [&](const RankSocket::Outgoing& one) { return one.whose == &whose; });
    std::erase_if(p.in, [&](const RankSocket::Incoming& one) { return one.whose == &whose; });
  }
}

void SocketMesh::listen(int rank, bool on) {
  if (failed()) return;
  peer(rank).listened = on;
  if (on) activate(peer(rank));
}

std::optional<OpenMesh::Note> SocketMesh::take_note() {
  if (notes_.empty()) return std::nullopt;
  Note note = std::move(notes_.front());
  notes_.pop_front();
  return note;
}

bool SocketMesh::wait(Transfers& whose) {
  state_.moved();
  for (;;) {
    if (failed()) return false;
    if (whose.ended > 0) {
      --whose.ended;
      return true;
    }
    if (steady_ns() >= deadline()) {
      std::vector<int> waited_for;
      for (int i : active_) {
        auto ours = [&](const auto& one) { return one.whose == &whose; };
        RankSocket& p = peer(i);
        if (std::any_of(p.out.begin(), p.out.end(), ours) || std::any_of(p.in.begin(), p.in.end(), ours))
          waited_for.push_back(i);
      }
      fail(too_late(rank_, std::move(waited_for)));
      return false;
    }
    if (move_all())
      state_.moved();
    else if (whose.ended == 0 && !failed())
      sleep(INT64_MAX);
  }
}

bool SocketMesh::advance(std::int64_t until) {
  if (!failed() && steady_ns() >= deadline()) fail(too_late(rank_, active_));
  if (failed()) return false;
  if (move_all())
    state_.moved();
  else if (!failed())
    sleep(until);
  return !failed();
}

bool SocketMesh::move_all() {
  bool moved = false;
  for (std::size_t i = 0; i < active_.size() && !failed();) {
    RankSocket& p = peer(active_[i]);
    bool wrote = !p.out.empty() && write(p);
    // What has left may have been all that the other side wanted, and this one of it: its end is no failure
    // then.
    if (!p.in.empty() || (p.listened && !(wrote && p.out.empty()))) moved |= read(p);
    moved |= wrote;
    if (p.out.empty() && p.in.empty() && !p.listened) {
      p.active = false;
      active_[i] = active_.back();
      active_.pop_back();
    } else {
      ++i;
    }
  }
  return moved;
}

// ---- waiting ----

// Until a socket can do what it could not, the deadline is near, or wake().
void SocketMesh::sleep(std::int64_t until) {
  if (woken_.exchange(false, std::memory_order_acq_rel)) return;
  auto budget = polling_.next_wait();
  if (budget.count() > 0) {
    std::int64_t end = std::min(until, steady_ns() + std::chrono::nanoseconds(budget).count());
    bool found = false;
    do {
      found = look();
    } while (!found && steady_ns() < end);
    polling_.polled(found);
    if (found) return;
  }
  std::int64_t left = (std::min(deadline(), until) - steady_ns()) / 1'000'000 + 1;
  take_events(static_cast<int>(std::clamp<std::int64_t>(left, 0, 3'600'000)));
}

// Whether there is anything to do. Of one or two ranks it is quicker to try than to ask.
bool SocketMesh::look() {
  if (woken_.load(std::memory_order_acquire) || failed()) return true;
  bool few = active_.size() <= 2;
  for (std::size_t i = 0; few && i < active_.size(); ++i) few = peer(active_[i]).out.empty();
  if (!few) return take_events(0);
  for (int i : active_) peer(i).readable = true;
  return move_all();
}

bool SocketMesh::take_events(int timeout_ms) {
  epoll_event events[kEvents];
  int n = ::epoll_wait(epoll_.get(), events, kEvents, timeout_ms);
  for (int i = 0; i < n; ++i) {
    int rank = static_cast<int>(events[i].data.u32);
    if (rank == rank_) {
      std::uint64_t count;
      static_cast<void>(!::read(wake_.get(), &count, sizeof count));
      continue;
    }
    RankSocket& p = peer(rank);
    if ((events[i].events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0) p.closing = p.readable = true;
    if ((events[i].events & EPOLLIN) != 0) p.readable = true;
    if ((events[i].events & (EPOLLOUT | EPOLLHUP | EPOLLERR)) != 0) p.writable = true;
  }
  return n > 0;
}

// ---- failure ----

bool SocketMesh::checked(const RankSocket& peer, bool moved) {
  if (!peer.lost.empty())
    fail_lost(peer.lost, peer.rank);
  else if (peer.too_large != 0)
    fail({Error(
              ErrorKind::internal,
              fmt::format(
                  "rank {} received a message of {} bytes from rank {}, which is larger than the agreed size",
                  rank_, peer.too_large, peer.rank)),
          {peer.rank},
          false});
  return moved;
}

std::vector<int> SocketMesh::closed_peers() const {
  std::vector<int> closed;
  for (const RankSocket& p : peers_) {
    pollfd socket{p.socket.get(), POLLRDHUP, 0};
    if (p.socket && ::poll(&socket, 1, 0) > 0) closed.push_back(p.rank);
  }
  return closed;
}

// Names all whose connections have ended by now: one of them may be the cause of the others.
void SocketMesh::fail_lost(const std::string& what, int first) {
  std::vector<int> lost;
  for (RankSocket& p : peers_) {
    char byte;
    ssize_t n = p.socket ? ::recv(p.socket.get(), &byte, 1, MSG_PEEK | MSG_DONTWAIT) : 1;
    bool ended = n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR);
    if (p.rank == first || ended) lost.push_back(p.rank);
  }
  fail(connections_lost(rank_, what, std::move(lost)));
}

// The other side hears of it after what was sent before, also when this one has failed: it may be in an
// operation yet that has ended here.
void SocketMesh::close() {
  fail({Error(ErrorKind::cancelled, "the group was closed"), {}, false});
  peers_.clear();
  active_.clear();
}

}  // namespace

std::unique_ptr<OpenMesh> make_socket_mesh(int rank, int size, std::string host, std::optional<Token> token) {
  return std::make_unique<SocketMesh>(rank, size, std::move(host), std::move(token));
}

}  // namespace troupe
