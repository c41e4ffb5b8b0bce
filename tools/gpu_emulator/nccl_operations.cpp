#include "tools/gpu_emulator/nccl_operations.h"

#include <algorithm>
#include <cmath>
#include <cstring>
#include <type_traits>

#include "tools/gpu_emulator/memory.h"

namespace gpu_emulator {
namespace {

using Kind = NcclOperation::Kind;
using Bytes = std::vector<std::byte>;

template <class Function>
bool with_type(ncclDataType_t type, Function function) {
  auto call = [&](ncclDataType_t candidate, auto zero) {
    if (type == candidate) function(zero);
    return type == candidate;
  };
  return call(ncclInt8, std::int8_t{}) || call(ncclUint8, std::uint8_t{}) ||
         call(ncclInt32, std::int32_t{}) || call(ncclUint32, std::uint32_t{}) ||
         call(ncclInt64, std::int64_t{}) || call(ncclUint64, std::uint64_t{}) ||
         call(ncclFloat16, __half{}) || call(ncclBfloat16, __nv_bfloat16{}) || call(ncclFloat32, float{}) ||
         call(ncclFloat64, double{});
}

std::size_t bytes_of(const NcclOperation& operation) {
  std::size_t bytes = 0;
  with_type(operation.type, [&](auto zero) { bytes = sizeof zero * operation.count; });
  return bytes;
}

template <class T>
using Wide = std::conditional_t<std::is_same_v<T, double>, double, float>;

// NCCL's src/device/reduce_kernel.h: each step rounds to the element type, and min and max ignore NaN.
template <class T>
T combine(T left, T right, ncclRedOp_t reduction) {
  if constexpr (std::is_integral_v<T>) {
    auto unsigned_of = [](T value) {
      return static_cast<std::uint64_t>(static_cast<std::make_unsigned_t<T>>(value));
    };
    if (reduction == ncclMin) return std::min(left, right);
    if (reduction == ncclMax) return std::max(left, right);
    if (reduction == ncclProd) return static_cast<T>(unsigned_of(left) * unsigned_of(right));
    return static_cast<T>(unsigned_of(left) + unsigned_of(right));
  } else {
    auto x = static_cast<Wide<T>>(left);
    auto y = static_cast<Wide<T>>(right);
    if (reduction == ncclMin) return T(std::fmin(x, y));
    if (reduction == ncclMax) return T(std::fmax(x, y));
    return T(reduction == ncclProd ? x * y : x + y);
  }
}

// NCCL's src/enqueue.cc, hostToDevRedOp: an average scales floats before the sum and divides integers after
// it.
template <class T>
void reduce_typed(std::vector<Bytes>& inputs, ncclRedOp_t reduction) {
  std::size_t count = inputs[0].size() / sizeof(T);
  auto* result = reinterpret_cast<T*>(inputs[0].data());
  for (Bytes& input : inputs) {
    auto* values = reinterpret_cast<T*>(input.data());
    if constexpr (!std::is_integral_v<T>) {
      T scale(Wide<T>{1} / static_cast<Wide<T>>(inputs.size()));
      for (std::size_t i = 0; reduction == ncclAvg && i < count; ++i)
        values[i] = combine(values[i], scale, ncclProd);
    }
    for (std::size_t i = 0; values != result && i < count; ++i)
      result[i] = combine(result[i], values[i], reduction);
  }
  if constexpr (std::is_integral_v<T>) {
    for (std::size_t i = 0; reduction == ncclAvg && i < count; ++i)
      result[i] /= static_cast<T>(inputs.size());
  }
}

class Kernel {
 public:
  Kernel(const NcclOperation& operation, const NcclRank& self, Proxy& proxy, const Receive& receive)
      : operation_(operation), self_(self), proxy_(proxy), receive_(receive), bytes_(bytes_of(operation)) {}

  void run_collective() {
    auto rank = static_cast<std::size_t>(self_.rank);
    int root = operation_.kind == Kind::reduce || operation_.kind == Kind::broadcast ? operation_.root : 0;
    auto ranks = static_cast<std::size_t>(self_.size);
    if (operation_.kind != Kind::broadcast)
      send(root, read(operation_.kind == Kind::reduce_scatter ? bytes_ * ranks : bytes_));
    if (self_.rank == root) serve_as_root();
    if (operation_.kind != Kind::reduce || rank == static_cast<std::size_t>(root))
      write(take(root, operation_.kind == Kind::all_gather ? bytes_ * ranks : bytes_));
  }

  // NCCL's API reference, ncclSend: it blocks the GPU. Here it never ends before the receive has started.
  void run_send() {
    receive_(operation_.root, Channel::receive_started);
    send(operation_.root, read(bytes_));
  }
  void run_receive() { write(take(operation_.root, bytes_)); }

 private:
  void serve_as_root() {
    Bytes result = operation_.kind == Kind::broadcast ? read(bytes_) : collect();
    if (operation_.kind == Kind::reduce) return send(self_.rank, std::move(result));
    for (int peer = 0; peer < self_.size; ++peer) {
      auto part = result.begin() +
                  static_cast<std::ptrdiff_t>(operation_.kind == Kind::reduce_scatter ? bytes_ : 0) * peer;
      auto end =
          operation_.kind == Kind::reduce_scatter ? part + static_cast<std::ptrdiff_t>(bytes_) : result.end();
      send(peer, Bytes(part, end));
    }
  }

  Bytes collect() {
    std::vector<Bytes> inputs(static_cast<std::size_t>(self_.size));
    std::size_t bytes = operation_.kind == Kind::reduce_scatter ? bytes_ * inputs.size() : bytes_;
    for (int peer = 0; peer < self_.size; ++peer) inputs[static_cast<std::size_t>(peer)] = take(peer, bytes);
    if (operation_.kind == Kind::all_gather) {
      for (std::size_t peer = 1; peer < inputs.size(); ++peer)
        inputs[0].insert(inputs[0].end(), inputs[peer].begin(), inputs[peer].end());
    } else {
      with_type(operation_.type,
                [&](auto zero) { reduce_typed<decltype(zero)>(inputs, operation_.reduction); });
    }
    return std::move(inputs[0]);
  }

  Channel channel() const {
    return operation_.is_collective() ? Channel::collective : Channel::point_to_point;
  }
  Signature signature() const {
    auto number = [](auto value) { return static_cast<std::uint64_t>(value); };
    if (!operation_.is_collective())
      return {number(Kind::send), operation_.count, number(operation_.type), 0, 0};
    return {number(operation_.kind), operation_.count, number(operation_.type), number(operation_.reduction),
            number(operation_.root)};
  }
  void send(int peer, Bytes payload) { proxy_.send(peer, {channel(), signature(), std::move(payload)}); }

  // NCCL's user guide, "Collective Operations": all ranks must use the same count and type, or the behavior
  // is undefined.
  Bytes take(int peer, std::size_t bytes) {
    std::optional<Packet> packet = receive_(peer, channel());
    // NCCL's src/device/prims_simple.h: an aborted kernel stops waiting, but still signals its peers.
    if (!packet) return Bytes(bytes, std::byte{0x7f});
    if (packet->signature == signature()) return std::move(packet->payload);
    report_violation("NCCL ranks " + std::to_string(peer) + " and " + std::to_string(self_.rank) +
                     " run operations that do not match");
    throw NcclFailure(ncclInvalidUsage, "mismatched operations");
  }

  static std::shared_ptr<std::byte> memory(const void* pointer, std::size_t bytes) {
    auto contents = access(pointer, bytes, "an NCCL kernel");
    if (contents == nullptr)
      throw NcclFailure(ncclUnhandledCudaError, "an illegal memory access was encountered");
    return contents;
  }
  Bytes read(std::size_t bytes) const {
    auto contents = memory(operation_.input, bytes);
    return {contents.get(), contents.get() + bytes};
  }
  // A broadcast in place does not write at the root.
  void write(const Bytes& result) const {
    if (operation_.kind == Kind::broadcast && self_.rank == operation_.root &&
        operation_.input == operation_.output)
      return;
    std::memcpy(memory(operation_.output, result.size()).get(), result.data(), result.size());
  }

  const NcclOperation& operation_;
  const NcclRank& self_;
  Proxy& proxy_;
  const Receive& receive_;
  const std::size_t bytes_;
};

}  // namespace

// The sends and receives of a group run concurrently, so no receive may write to the input of a send.
bool has_conflicting_transfers(const std::vector<NcclOperation>& operations) {
  for (const NcclOperation& send : operations) {
    for (const NcclOperation& receive : operations) {
      auto* input = static_cast<const std::byte*>(send.input);
      auto* output = static_cast<const std::byte*>(receive.output);
      if (send.kind == Kind::send && receive.kind == Kind::receive && input < output + bytes_of(receive) &&
          output < input + bytes_of(send))
        return true;
    }
  }
  return false;
}

std::string check_operation(const NcclOperation& operation, const NcclRank& self) {
  // NCCL's src/misc/argcheck.cc.
  if (operation.root < 0 || operation.root >= self.size)
    return "invalid root " + std::to_string(operation.root);
  if (!with_type(operation.type, [](auto) {})) return "invalid type " + std::to_string(operation.type);
  std::size_t bytes = bytes_of(operation);
  if (bytes == 0) return "";
  Kind kind = operation.kind;
  bool is_root = operation.root == self.rank;
  bool reads = kind != Kind::receive && (kind != Kind::broadcast || is_root);
  bool writes = kind != Kind::send && (kind != Kind::reduce || is_root);
  // NCCL's user guide, "Data Pointers".
  if ((reads && device_of(operation.input) != self.device) ||
      (writes && device_of(operation.output) != self.device)) {
    report_violation("an NCCL buffer is not on the communicator's GPU");
    return "a buffer is not a valid pointer";
  }
  if (!reads || !writes) return "";
  // NCCL's user guide, "In-place Operations": only these overlaps are defined.
  auto* input = static_cast<const std::byte*>(operation.input);
  auto* output = static_cast<const std::byte*>(operation.output);
  std::size_t all = bytes * static_cast<std::size_t>(self.size);
  std::size_t own = bytes * static_cast<std::size_t>(self.rank);
  bool overlaps = input < output + (kind == Kind::all_gather ? all : bytes) &&
                  output < input + (kind == Kind::reduce_scatter ? all : bytes);
  bool is_in_place =
      input + (kind == Kind::reduce_scatter ? own : 0) == output + (kind == Kind::all_gather ? own : 0);
  if (!overlaps || is_in_place) return "";
  report_violation("the buffers of an NCCL operation overlap, but the operation is not in place");
  return "overlapping buffers";
}

void run_operations(const std::vector<NcclOperation>& operations, const NcclRank& self, Proxy& proxy,
                    const Receive& receive) {
  for (const NcclOperation& operation : operations) {
    if (operation.kind == Kind::receive) proxy.send(operation.root, {.channel = Channel::receive_started});
  }
  for (const NcclOperation& operation : operations) {
    if (operation.kind == Kind::send) Kernel(operation, self, proxy, receive).run_send();
  }
  for (const NcclOperation& operation : operations) {
    if (operation.kind == Kind::receive) Kernel(operation, self, proxy, receive).run_receive();
    if (operation.is_collective()) Kernel(operation, self, proxy, receive).run_collective();
  }
}

}  // namespace gpu_emulator
