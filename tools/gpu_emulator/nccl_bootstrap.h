// How the ranks of an emulated NCCL communicator find each other, after NCCL's src/bootstrap.cc: the unique
// ID is the address of a thread that collects the addresses of all ranks. Errors throw NcclFailure.
#pragma once

#include <nccl.h>

#include <atomic>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

namespace gpu_emulator {

struct NcclFailure : std::runtime_error {
  NcclFailure(ncclResult_t its_result, const std::string& text)
      : std::runtime_error(text), result(its_result) {}
  ncclResult_t result;
};

class Socket {
 public:
  explicit Socket(int fd = -1) : fd_(fd) {}
  Socket(Socket&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Socket& operator=(Socket&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~Socket();
  int fd() const { return fd_; }

 private:
  int fd_;
};

struct PeerConnection {
  Socket socket;  // non-blocking; none for the rank itself
  bool is_remote = false;
};

ncclUniqueId start_bootstrap_root();
// The same for all ranks of a communicator.
std::uint64_t communicator_id(const ncclUniqueId& id);
// Returns the connections by rank. Stops when `is_aborted` is set.
std::vector<PeerConnection> connect_ranks(const ncclUniqueId& id, int rank, int size, int card,
                                          const std::atomic<bool>& is_aborted);

}  // namespace gpu_emulator
