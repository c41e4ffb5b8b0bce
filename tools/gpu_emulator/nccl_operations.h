// The operations of the emulated NCCL: their rules, and the kernels that run them on a stream's thread.
#pragma once

#include <nccl.h>

#include <functional>
#include <string>
#include <vector>

#include "tools/gpu_emulator/nccl_proxy.h"

namespace gpu_emulator {

struct NcclOperation {
  enum class Kind { all_reduce, reduce, broadcast, reduce_scatter, all_gather, send, receive };

  Kind kind;
  const void* input;
  void* output;
  std::size_t count;
  ncclDataType_t type;
  ncclRedOp_t reduction;
  int root;  // or the peer

  bool is_collective() const { return kind != Kind::send && kind != Kind::receive; }
};

struct NcclRank {
  int rank, size, device;
};

// Reports a violation or describes an invalid argument. Returns an empty string if the operation is valid.
std::string check_operation(const NcclOperation& operation, const NcclRank& self);
bool has_conflicting_transfers(const std::vector<NcclOperation>& operations);

// Blocks until a packet arrives. Returns nothing after an abort.
using Receive = std::function<std::optional<Packet>(int peer, Channel channel)>;

// Runs the operations of one ncclGroupEnd(), whose sends and receives progress concurrently.
void run_operations(const std::vector<NcclOperation>& operations, const NcclRank& self, Proxy& proxy,
                    const Receive& receive);

}  // namespace gpu_emulator
