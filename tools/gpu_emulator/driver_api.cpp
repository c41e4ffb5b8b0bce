// The entry points of libcuda.so.1: the CUDA driver API, and the interface for tests.
#include <cuda.h>

#include <cstdio>
#include <cstring>
#include <thread>

#include "tools/gpu_emulator/context.h"
#include "tools/gpu_emulator/machine.h"
#include "tools/gpu_emulator/streams.h"

namespace gpu_emulator {
namespace {

class EmulatorControl final : public Control {
 public:
  Counters counters() override {
    auto& now = gpu_emulator::counters();
    return {now.allocations,
            now.host_allocations,
            now.mappings,
            now.streams,
            now.events,
            now.communicators,
            now.allocation_calls,
            now.free_calls,
            now.handles_opened,
            now.copies,
            now.bytes_to_device,
            now.bytes_to_host,
            now.communicators_finalized,
            now.communicators_aborted,
            now.nccl_launches};
  }
  std::uint64_t host_wide_memory_in_use() override {
    std::uint64_t total = 0;
    for (int card = 0; card < kMaxGpus; ++card) total += memory_in_use(card, false);
    return total;
  }
  void set_memory_per_gpu(std::uint64_t bytes) override { memory_per_gpu() = bytes; }
  void set_network_delay(std::chrono::milliseconds delay) override { network_delay_ms() = delay.count(); }

  void fail_next(Call call, int count) override { failures_left(call) = count; }
  void hang(int device, bool hangs) override { card_state(card_of(device)).hangs = hangs ? 1 : 0; }
  void lose_gpu(int device) override {
    constexpr int kFallenOffTheBusXid = 79;
    card_state(card_of(device)).is_lost = 1;
    raise_xid(device, kFallenOffTheBusXid);
  }
  void raise_xid(int device, int xid) override {
    card_state(card_of(device)).last_xid = xid;
    ++card_state(card_of(device)).xid_count;
  }
  void add_ecc_error(int device) override { ++card_state(card_of(device)).ecc_errors; }

  void* create_stream(int device) override { return Stream::create(device, Stream::Kind::non_blocking); }
  void launch(int device, void* stream, std::function<void()> kernel) override {
    Stream::find(static_cast<cudaStream_t>(stream), device)->enqueue(std::move(kernel));
  }
  void launch_blocked(int device, void* stream, std::shared_future<void> released) override {
    launch(device, stream, [released = std::move(released)] {
      Stream::Waiting waiting;
      released.wait();
    });
  }
  bool has_settled(int device) override { return Stream::have_settled(device); }
  void synchronize(int device, void* stream) override {
    Stream::find(static_cast<cudaStream_t>(stream), device)->enqueue([] {}).wait();
  }
  // CUDA Programming Guide, "Peer-to-Peer Memory Access": a kernel cannot use another GPU's memory by
  // default.
  void* access(int device, const void* pointer, std::size_t bytes) override {
    if (device_of(pointer) == device) return gpu_emulator::access(pointer, bytes, "a kernel").get();
    report_violation("a kernel accesses memory that is not on its GPU");
    return nullptr;
  }
  void* as_device_pointer(int device, void* host) override {
    return gpu_emulator::as_device_pointer(device, host);
  }

  void collect_violations() override { gpu_emulator::collect_violations(); }
  std::vector<std::string> take_violations() override { return gpu_emulator::take_violations(); }
};

CUresult check_device(CUdevice device) {
  if (!is_device(device)) return CUDA_ERROR_INVALID_DEVICE;
  return card_state(card_of(device)).is_lost != 0 ? CUDA_ERROR_UNKNOWN : CUDA_SUCCESS;
}

}  // namespace
}  // namespace gpu_emulator

using namespace gpu_emulator;

extern "C" {

Control* troupe_emulator_control() {
  static auto* control = new EmulatorControl;
  return control;
}

CUresult cuDriverGetVersion(int* version) {
  *version = static_cast<int>(setting("DRIVER", 13000));
  return CUDA_SUCCESS;
}

CUresult cuDeviceGet(CUdevice* device, int ordinal) {
  *device = ordinal;
  return is_device(ordinal) ? CUDA_SUCCESS : CUDA_ERROR_INVALID_DEVICE;
}

CUresult cuDeviceGetUuid_v2(CUuuid* uuid, CUdevice device) {
  if (!is_device(device)) return CUDA_ERROR_INVALID_DEVICE;
  std::memcpy(uuid->bytes, uuid_bytes(card_of(device)).data(), sizeof uuid->bytes);
  return CUDA_SUCCESS;
}

CUresult cuDeviceGetName(char* name, int length, CUdevice device) {
  std::snprintf(name, static_cast<std::size_t>(length), "Emulated GPU");
  return check_device(device);
}

CUresult cuDeviceTotalMem_v2(std::size_t* bytes, CUdevice device) {
  *bytes = memory_per_gpu();
  return check_device(device);
}

// cuda.h lists CUDA_ERROR_INVALID_CONTEXT for this function: unlike the runtime, it creates no context.
CUresult cuMemGetAddressRange_v2(CUdeviceptr* begin, std::size_t* size, CUdeviceptr pointer) {
  if (!has_current_context()) return CUDA_ERROR_INVALID_CONTEXT;
  void* found = nullptr;
  auto* address = reinterpret_cast<void*>(pointer);  // NOLINT(performance-no-int-to-ptr)
  if (!find_allocation(address, found, *size)) return CUDA_ERROR_NOT_FOUND;
  *begin = reinterpret_cast<CUdeviceptr>(found);
  return CUDA_SUCCESS;
}
}
