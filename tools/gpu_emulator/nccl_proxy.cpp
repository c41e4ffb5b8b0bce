#include "tools/gpu_emulator/nccl_proxy.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>

namespace gpu_emulator {

Proxy::Proxy(int rank, std::vector<PeerConnection> connections, OnNotice on_notice)
    : rank_(rank),
      on_notice_(std::move(on_notice)),
      wake_(::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)),
      peers_(connections.size()),
      jitter_(static_cast<std::uint64_t>(rank)) {
  for (std::size_t peer = 0; peer < peers_.size(); ++peer)
    peers_[peer].connection = std::move(connections[peer]);
  thread_ = std::thread([this] { run(); });
}

Proxy::~Proxy() {
  {
    std::lock_guard lock(mutex_);
    is_stopping_ = true;
  }
  ::eventfd_write(wake_.fd(), 1);
  thread_.join();
}

void Proxy::send(int peer, Packet packet) {
  std::lock_guard lock(mutex_);
  Peer& target = peers_.at(static_cast<std::size_t>(peer));
  if (peer == rank_) {
    target.received[static_cast<std::size_t>(packet.channel)].push_back(std::move(packet));
    return;
  }
  queue(target, std::move(packet));
  ::eventfd_write(wake_.fd(), 1);
}

void Proxy::queue(Peer& peer, Packet packet) {
  if (peer.is_closed) return;
  auto not_before = Clock::now();
  if (packet.channel == Channel::collective || packet.channel == Channel::point_to_point)
    not_before += jitter_.pause() + std::chrono::milliseconds(network_delay_ms());
  Header header{packet.channel, packet.signature, packet.payload.size()};
  peer.outgoing.push_back({header, std::move(packet.payload), 0, not_before});
}

std::optional<Packet> Proxy::receive(int peer, Channel channel) {
  std::unique_lock lock(mutex_);
  auto& packets = peers_.at(static_cast<std::size_t>(peer)).received[static_cast<std::size_t>(channel)];
  if (!arrived_.wait_for(lock, std::chrono::milliseconds(5), [&] { return !packets.empty(); }))
    return std::nullopt;
  Packet packet = std::move(packets.front());
  packets.pop_front();
  return packet;
}

bool Proxy::is_exhausted(int peer, Channel channel) {
  std::lock_guard lock(mutex_);
  const Peer& source = peers_.at(static_cast<std::size_t>(peer));
  return source.is_closed && source.received[static_cast<std::size_t>(channel)].empty();
}

std::pair<std::byte*, std::size_t> Proxy::Transfer::rest() {
  if (done < sizeof header) return {reinterpret_cast<std::byte*>(&header) + done, sizeof header - done};
  payload.resize(header.size);
  return {payload.data() + (done - sizeof header), sizeof header + payload.size() - done};
}

void Proxy::write_some(Peer& peer) {
  while (!peer.outgoing.empty() && peer.outgoing.front().not_before <= Clock::now()) {
    Transfer& transfer = peer.outgoing.front();
    auto [data, size] = transfer.rest();
    if (size == 0) {
      peer.outgoing.pop_front();
      continue;
    }
    int more = transfer.done < sizeof(Header) && !transfer.payload.empty() ? MSG_MORE : 0;
    ssize_t count = ::send(peer.connection.socket.fd(), data, size, MSG_NOSIGNAL | more);
    if (count < 0 && errno != EAGAIN && errno != EINTR) peer.outgoing.clear();
    if (count < 0) return;
    transfer.done += static_cast<std::size_t>(count);
  }
}

void Proxy::read_some(int rank, std::vector<std::pair<int, Packet>>& notices) {
  Peer& peer = peers_[static_cast<std::size_t>(rank)];
  for (;;) {
    auto [data, size] = peer.incoming.rest();
    if (size != 0) {
      ssize_t count = ::recv(peer.connection.socket.fd(), data, size, 0);
      if (count == 0 || (count < 0 && errno != EAGAIN && errno != EINTR)) peer.is_closed = true;
      if (count <= 0) return;
      peer.incoming.done += static_cast<std::size_t>(count);
      continue;
    }
    Transfer complete = std::exchange(peer.incoming, {});
    Packet packet{complete.header.channel, complete.header.signature, std::move(complete.payload)};
    if (packet.channel == Channel::flush)
      queue(peer, {.channel = Channel::flushed});
    else if (packet.channel == Channel::launch_notice)
      notices.emplace_back(rank, std::move(packet));
    else
      peer.received.at(static_cast<std::size_t>(packet.channel)).push_back(std::move(packet));
    arrived_.notify_all();
  }
}

void Proxy::run() {
  std::vector<pollfd> watched(peers_.size());
  std::unique_lock lock(mutex_);
  while (!is_stopping_) {
    auto wake_at = Clock::now() + std::chrono::seconds(1);
    for (std::size_t rank = 0; rank < peers_.size(); ++rank) {
      Peer& peer = peers_[rank];
      watched[rank] = {peer.is_closed ? -1 : peer.connection.socket.fd(), POLLIN, 0};
      if (peer.is_closed) continue;
      write_some(peer);
      if (peer.outgoing.empty()) continue;
      if (peer.outgoing.front().not_before <= Clock::now())
        watched[rank].events |= POLLOUT;
      else
        wake_at = std::min(wake_at, peer.outgoing.front().not_before);
    }
    watched[static_cast<std::size_t>(rank_)] = {wake_.fd(), POLLIN, 0};
    lock.unlock();
    auto left = std::max<std::int64_t>(std::chrono::nanoseconds(wake_at - Clock::now()).count(), 0);
    timespec timeout{left / 1'000'000'000, left % 1'000'000'000};
    ::ppoll(watched.data(), watched.size(), &timeout, nullptr);
    std::vector<std::pair<int, Packet>> notices;
    lock.lock();
    for (int rank = 0; static_cast<std::size_t>(rank) < peers_.size(); ++rank) {
      if (watched[static_cast<std::size_t>(rank)].revents == 0) continue;
      eventfd_t ignored = 0;
      if (rank == rank_)
        ::eventfd_read(wake_.fd(), &ignored);
      else
        read_some(rank, notices);
    }
    lock.unlock();
    for (const auto& [peer, notice] : notices) on_notice_(peer, notice);
    lock.lock();
  }
  // Data that is only waiting for its random pause stands for direct writes to a peer's GPU, which no abort
  // undoes.
  std::this_thread::sleep_for(std::chrono::microseconds(setting("PAUSE_US", 200)));
  for (Peer& peer : peers_) write_some(peer);
}

}  // namespace gpu_emulator
