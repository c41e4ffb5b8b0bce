// The thread that moves an emulated communicator's data, after NCCL's src/proxy.cc. A kernel ends when its
// data is in the proxy's buffers. Destroying the proxy drops the data that it has not sent. Thread-safe.
#pragma once

#include <array>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <thread>

#include "tools/gpu_emulator/machine.h"
#include "tools/gpu_emulator/nccl_bootstrap.h"

namespace gpu_emulator {

enum class Channel : std::uint64_t {
  collective,
  point_to_point,
  receive_started,
  connect_sender,
  connect_receiver,
  launch_notice,
  flush,
  flushed,
  count,
};

// The arguments on which both sides of a message must agree.
struct Signature {
  std::uint64_t kind = 0, count = 0, type = 0, reduction = 0, root = 0;
  bool operator==(const Signature&) const = default;
};

struct Packet {
  Channel channel = Channel::collective;
  Signature signature;
  std::vector<std::byte> payload;
};

class Proxy {
 public:
  // `on_notice` runs on the proxy's thread for each packet of Channel::launch_notice.
  using OnNotice = std::function<void(int peer, const Packet& notice)>;
  Proxy(int rank, std::vector<PeerConnection> connections, OnNotice on_notice);
  Proxy(const Proxy&) = delete;
  ~Proxy();

  void send(int peer, Packet packet);
  // Returns nothing if no packet arrives within a few milliseconds.
  std::optional<Packet> receive(int peer, Channel channel);
  // True if the peer has closed its connection and the channel is empty.
  bool is_exhausted(int peer, Channel channel);
  bool is_remote(int peer) const { return peers_[static_cast<std::size_t>(peer)].connection.is_remote; }

 private:
  using Clock = std::chrono::steady_clock;
  struct Header {
    Channel channel = Channel::collective;
    Signature signature;
    std::uint64_t size = 0;
  };
  struct Transfer {
    Header header;
    std::vector<std::byte> payload;
    std::size_t done = 0;  // bytes of the header and the payload
    Clock::time_point not_before;

    std::pair<std::byte*, std::size_t> rest();
  };
  struct Peer {
    PeerConnection connection;
    std::deque<Transfer> outgoing;
    Transfer incoming;
    std::array<std::deque<Packet>, static_cast<std::size_t>(Channel::count)> received;
    bool is_closed = false;
  };

  void run();
  // These require the lock.
  void queue(Peer& peer, Packet packet);
  static void write_some(Peer& peer);
  void read_some(int rank, std::vector<std::pair<int, Packet>>& notices);

  const int rank_;
  const OnNotice on_notice_;
  const Socket wake_;
  std::mutex mutex_;
  std::condition_variable arrived_;
  std::vector<Peer> peers_;
  Jitter jitter_;
  bool is_stopping_ = false;
  std::thread thread_;
};

}  // namespace gpu_emulator
