// The NCCL communicator is non-blocking, and its work goes to a CollectiveStream.
#include "runtime/group/nccl_path.h"

#include <fmt/core.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstring>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "core/base/clock.h"
#include "runtime/device/background.h"
#include "runtime/device/cuda/cuda_library.h"
#include "runtime/device/devices.h"
#include "runtime/group/cuda/nccl_end.h"
#include "runtime/group/cuda/nccl_library.h"
#include "runtime/group/nccl_settings.h"
#include "runtime/group/ring.h"

namespace troupe {
namespace {

constexpr std::int64_t kKernelsEndNs = 5'000'000'000;
constexpr int kOldestOverlappingNccl = NCCL_VERSION(2, 26, 0);

ncclDataType_t type_of(DType dtype) {
  switch (dtype) {
    case DType::f16:
      return ncclFloat16;
    case DType::bf16:
      return ncclBfloat16;
    case DType::f32:
      return ncclFloat32;
    case DType::f64:
      return ncclFloat64;
    case DType::i8:
      return ncclInt8;
    case DType::i32:
      return ncclInt32;
    case DType::i64:
      return ncclInt64;
    case DType::u32:
      return ncclUint32;
    case DType::u64:
      return ncclUint64;
    default:  // u8, and booleans, of which only min and max are combined; 16-bit integers: see fault()
      return ncclUint8;
  }
}

ncclRedOp_t op_of(ReduceOp op) {
  constexpr ncclRedOp_t kOps[kReduceOps] = {ncclSum, ncclProd, ncclMin, ncclMax, ncclAvg};
  return kOps[static_cast<std::size_t>(op)];
}

class NcclPath final : public StreamPath {
 public:
  NcclPath(Devices& devices, const CudaLibrary& library, const NcclLibrary& nccl, int rank, int size)
      : devices_(devices),
        library_(library),
        nccl_(nccl),
        rank_(rank),
        size_(size),
        orders_launches_(nccl.version_code >= kOldestOverlappingNccl && enable_nccl_launch_order()) {}
  ~NcclPath() override { NcclPath::close(); }

  Device device() const override { return device_; }
  CollectiveStream& stream() override { return *stream_; }

  Result<std::string> address() override {
    if (rank_ != 0) return std::string();
    ncclUniqueId id;
    if (!nccl(nccl_.unique_id(&id), "ncclGetUniqueId")) return failure();
    return std::string(id.internal, sizeof id.internal);
  }

  Result<void> set_device(Device device) override {
    auto stream = orders_launches_ ? CollectiveStream::create(devices_.driver(), device.index)
                                   : CollectiveStream::shared(devices_.driver(), device.index);
    if (!stream) return stream.error();
    device_ = device;
    stream_ = std::move(*stream);
    return {};
  }

  Result<void> connect(const std::vector<std::string>& addresses) override {
    ncclUniqueId id;
    if (addresses[0].size() != sizeof id.internal)
      return Error(ErrorKind::internal, "rank 0 did not provide an NCCL unique id");
    std::memcpy(id.internal, addresses[0].data(), sizeof id.internal);
    ncclConfig_t config = NCCL_CONFIG_INITIALIZER;
    config.blocking = 0;
    bool has_started = select_device() &&
                       nccl(nccl_.init_rank(&handle_, size_, id, rank_, &config), "ncclCommInitRankConfig");
    std::lock_guard lock(mutex_);
    is_open_ = handle_ != nullptr;
    if (!has_started) return failure_;
    return {};
  }

  std::string fault(const Operation& operation) const override {
    if (!reduces(operation.kind) || !operation.in.defined()) return "";
    DType dtype = operation.in.dtype();
    if (dtype != DType::i16 && dtype != DType::u16) return "";
    return fmt::format("NCCL cannot reduce {}: use an 8-, 32- or 64-bit type, or CPU tensors",
                       to_string(dtype));
  }

  Tensor pack(const Tensor& from) override {
    Tensor packed = packed_like(from);
    unpack(packed, from);
    return packed;
  }
  Tensor packed_like(const Tensor& tensor) override { return stream_->scratch_like(tensor); }
  void unpack(const Tensor& to, const Tensor& from) override { stream_->copy(to, from); }

  // NCCL's user guide, "In-place Operations": the smaller buffer must be this rank's part of the larger
  // buffer.
  bool allows_overlap(const Plan& plan) const override {
    std::size_t unit = size_of(plan.dtype);
    auto rank = static_cast<std::size_t>(rank_);
    switch (plan.operation->kind) {
      case OpKind::all_reduce:
      case OpKind::reduce:
        return plan.in == plan.out;
      case OpKind::reduce_scatter:
        return plan.out == plan.in + bounds_of(plan.out_counts, unit)[rank];
      case OpKind::all_gather:
        return plan.in == plan.out + bounds_of(plan.in_counts, unit)[rank];
      default:
        return false;
    }
  }

  bool run(const Plan& plan) override {
    return call_nccl([&] { return submit(plan); });
  }
  bool transfer(const std::vector<Transfer>& transfers) override {
    auto add = [this](const Transfer& one) {
      auto* data = static_cast<std::byte*>(one.packed.data());
      return one.sends ? give(data, one.packed.nbytes(), one.peer)
                       : take(data, one.packed.nbytes(), one.peer);
    };
    return call_nccl([&] { return as_group([&] { return std::ranges::all_of(transfers, add); }); });
  }

  State state() override {
    std::lock_guard lock(mutex_);
    if (*is_in_call_ && is_usable()) return State::launching;
    ncclResult_t state = ncclSuccess;
    if (!is_usable() || !nccl(nccl_.async_error(handle_, &state), "ncclCommGetAsyncError") ||
        !nccl(state, "NCCL"))
      return State::failed;
    return state == ncclInProgress ? State::launching : State::ready;
  }
  Error failure() const override {
    std::lock_guard lock(mutex_);
    return failure_;
  }

  void abort() override { is_aborted_ = true; }
  void stop() override {
    abort();
    close();
    std::weak_ptr<void> ending = this->ending();
    std::int64_t deadline = 0;  // All callers share the first caller's deadline.
    if (std::int64_t own = steady_ns() + kKernelsEndNs; stop_deadline_.compare_exchange_strong(deadline, own))
      deadline = own;
    auto wait_until = [&](auto is_done) {
      while (!is_done() && steady_ns() < deadline)
        std::this_thread::sleep_for(std::chrono::microseconds(200));
    };
    wait_until([&] { return ending.expired(); });
    StreamFence queued = stream_->fence();
    wait_until([&] { return queued.is_over(); });
  }
  void retire(std::shared_ptr<const void> memory) override {
    // Until an abort has finished, NCCL may still queue a kernel.
    auto is_unused = [ending = ending(), stream = stream_, queued = std::optional<StreamFence>()]() mutable {
      if (!ending.expired()) return false;
      if (!queued) queued = stream->fence();
      return queued->is_over();
    };
    release_when(std::move(is_unused), std::move(memory));
  }

  void expect_close() override {
    std::lock_guard lock(mutex_);
    if (is_open_ && !closing_) closing_ = begin_closing();
  }
  void close() override {
    expect_close();
    std::unique_lock lock(mutex_);
    if (!std::exchange(is_open_, false)) return;
    ending_ = closing_;
    bool is_healthy = failure_.message.empty() && !is_aborted_;
    NcclEnd end{library_, nccl_,      device_.index,       handle_,
                stream_,  is_healthy, std::move(closing_), is_in_call_};
    lock.unlock();
    end_in_background(std::move(end));
  }

  std::weak_ptr<void> ending() const override {
    std::lock_guard lock(mutex_);
    return ending_;
  }

 private:
  // A launch can block behind a kernel that hangs, so it runs without the lock that an abort needs.
  template <class Call>
  bool call_nccl(Call call) {
    {
      std::lock_guard lock(mutex_);
      if (!is_usable()) return false;
      *is_in_call_ = true;
    }
    bool succeeded = select_device() && call();
    *is_in_call_ = false;
    return succeeded;
  }

  // The following functions keep the first error, and return false if there is an error.
  bool is_usable() {
    std::lock_guard lock(mutex_);
    return is_open_ ? failure_.message.empty() : fail("the NCCL communicator was destroyed");
  }
  bool select_device() {
    cudaError_t error = library_.set_device(device_.index);
    return error == cudaSuccess || fail(std::string("cudaSetDevice: ") + library_.error_text(error));
  }
  bool nccl(ncclResult_t result, const char* what) {
    if (result == ncclSuccess || result == ncclInProgress) return true;
    const char* last = nccl_.last_error(nullptr);
    std::string cause = last != nullptr ? last : "";
    cause.erase(cause.find_last_not_of(" \n") + 1);
    return fail(fmt::format("{}: {}{}{}", what, nccl_.error_text(result), cause.empty() ? "" : ": ", cause));
  }
  bool fail(const std::string& what) {
    std::lock_guard lock(mutex_);
    if (failure_.message.empty())
      failure_ =
          Error(ErrorKind::unavailable, fmt::format("rank {} on {}: {}", rank_, to_string(device_), what));
    return false;
  }

  bool submit(const Plan& plan) {
    const Operation& operation = *plan.operation;
    auto me = static_cast<std::size_t>(rank_);
    auto count = static_cast<std::size_t>(std::max(plan.in_counts[me], plan.out_counts[me]));
    auto in_count = static_cast<std::size_t>(plan.in_counts[me]),
         out_count = static_cast<std::size_t>(plan.out_counts[me]);
    std::size_t unit = size_of(plan.dtype);
    ncclDataType_t type = type_of(plan.dtype);
    ncclRedOp_t op = op_of(operation.op);
    int root = operation.root;
    switch (operation.kind) {
      case OpKind::connect:
      case OpKind::barrier:
      case OpKind::split:
      case OpKind::send:
      case OpKind::recv:
        return true;
      case OpKind::broadcast: {
        // In place the root's memory is only read.
        void* out = rank_ == root ? const_cast<std::byte*>(plan.in) : plan.out;
        return nccl(nccl_.broadcast(plan.in, out, count * unit, ncclUint8, root, handle_, stream_handle()),
                    "ncclBroadcast");
      }
      case OpKind::all_reduce:
        return nccl(nccl_.all_reduce(plan.in, plan.out, count, type, op, handle_, stream_handle()),
                    "ncclAllReduce");
      case OpKind::reduce:
        return nccl(nccl_.reduce(plan.in, plan.out, count, type, op, root, handle_, stream_handle()),
                    "ncclReduce");
      case OpKind::reduce_scatter:
        if (even(plan.out_counts))
          return nccl(nccl_.reduce_scatter(plan.in, plan.out, out_count, type, op, handle_, stream_handle()),
                      "ncclReduceScatter");
        return grouped(
            [&](int r, const auto& bounds) {
              return nccl(nccl_.reduce(plan.in + bounds[r], plan.out, (bounds[r + 1] - bounds[r]) / unit,
                                       type, op, r, handle_, stream_handle()),
                          "ncclReduce");
            },
            bounds_of(plan.out_counts, unit));
      case OpKind::all_gather:
        if (even(plan.in_counts))
          return nccl(
              nccl_.all_gather(plan.in, plan.out, in_count * unit, ncclUint8, handle_, stream_handle()),
              "ncclAllGather");
        return grouped(
            [&](int r, const auto& bounds) {
              return nccl(nccl_.broadcast(plan.in, plan.out + bounds[r], bounds[r + 1] - bounds[r], ncclUint8,
                                          r, handle_, stream_handle()),
                          "ncclBroadcast");
            },
            bounds_of(plan.in_counts, unit));
      case OpKind::gather:
        return grouped(
            [&](int r, const auto& bounds) {
              std::size_t bytes = bounds[r + 1] - bounds[r];
              return (r != rank_ || give(plan.in, bytes, root)) &&
                     (rank_ != root || take(plan.out + bounds[r], bytes, r));
            },
            bounds_of(plan.in_counts, unit));
      case OpKind::scatter:
        return grouped(
            [&](int r, const auto& bounds) {
              std::size_t bytes = bounds[r + 1] - bounds[r];
              return (rank_ != root || give(plan.in + bounds[r], bytes, r)) &&
                     (r != rank_ || take(plan.out, bytes, root));
            },
            bounds_of(plan.out_counts, unit));
      case OpKind::all_to_all: {
        auto takes = bounds_of(plan.recv_counts, unit);
        return grouped(
            [&](int r, const auto& bounds) {
              auto i = static_cast<std::size_t>(r);
              return give(plan.in + bounds[i], bounds[i + 1] - bounds[i], r) &&
                     take(plan.out + takes[i], takes[i + 1] - takes[i], r);
            },
            bounds_of(plan.send_counts, unit));
      }
    }
    return true;
  }

  template <class Calls>
  bool as_group(Calls calls) {
    if (!nccl(nccl_.group_start(), "ncclGroupStart")) return false;
    bool good = calls();
    return nccl(nccl_.group_end(), "ncclGroupEnd") && good;
  }
  // f for each rank, as one submission.
  template <class F>
  bool grouped(F f, const std::vector<std::size_t>& bounds) {
    return as_group([&] {
      bool good = true;
      for (int r = 0; good && r < size_; ++r) good = f(r, Bounds{bounds});
      return good;
    });
  }
  struct Bounds {
    const std::vector<std::size_t>& bounds;
    template <class I>
    std::size_t operator[](I i) const {
      return bounds[static_cast<std::size_t>(i)];
    }
  };
  bool give(const std::byte* from, std::size_t bytes, int to) {
    return bytes == 0 || nccl(nccl_.send(from, bytes, ncclUint8, to, handle_, stream_handle()), "ncclSend");
  }
  bool take(std::byte* to, std::size_t bytes, int from) {
    return bytes == 0 || nccl(nccl_.recv(to, bytes, ncclUint8, from, handle_, stream_handle()), "ncclRecv");
  }
  cudaStream_t stream_handle() const { return static_cast<cudaStream_t>(stream_->handle()); }
  static bool even(const std::vector<std::int64_t>& counts) {
    return std::all_of(counts.begin(), counts.end(), [&](std::int64_t c) { return c == counts[0]; });
  }

  Devices& devices_;
  const CudaLibrary& library_;
  const NcclLibrary& nccl_;
  const int rank_, size_;
  const bool orders_launches_;
  Device device_ = Device::cuda(0);
  std::shared_ptr<CollectiveStream> stream_;
  std::atomic<bool> is_aborted_{false};
  std::atomic<std::int64_t> stop_deadline_{0};

  ncclComm_t handle_ = nullptr;
  // NCCL's functions are not thread-safe for one communicator.
  const std::shared_ptr<std::atomic<bool>> is_in_call_ = std::make_shared<std::atomic<bool>>(false);

  mutable std::recursive_mutex mutex_;  // guards what follows
  bool is_open_ = false;
  std::shared_ptr<void> closing_;
  std::weak_ptr<void> ending_;
  Error failure_;
};

}  // namespace

Result<std::unique_ptr<StreamPath>> make_nccl_path(int rank, int size, const std::string& host) {
  auto devices = Devices::get();
  if (!devices) return Error(ErrorKind::infeasible, devices.error().message);
  choose_nccl_interface(host);
  auto nccl = NcclLibrary::get();
  if (!nccl) return nccl.error();
  return std::unique_ptr<StreamPath>(
      std::make_unique<NcclPath>(**devices, **CudaLibrary::get(), **nccl, rank, size));
}

}  // namespace troupe
