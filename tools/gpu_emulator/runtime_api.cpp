// The entry points of libcudart. Comments cite the CUDA Runtime API reference of the function unless they
// name another source. RUNTIME_VERSION is the version that this build reports.
#include <cuda_runtime_api.h>

#include <algorithm>
#include <cstring>
#include <utility>
#include <vector>

#include "tools/gpu_emulator/context.h"
#include "tools/gpu_emulator/machine.h"
#include "tools/gpu_emulator/streams.h"

using namespace gpu_emulator;

namespace {

thread_local cudaError_t last_error = cudaSuccess;

cudaError_t remember(cudaError_t error) {
  if (error != cudaSuccess && error != cudaErrorNotReady) last_error = error;
  return error;
}

// CUDA Compatibility guide: a runtime needs a driver of at least its own major version.
cudaError_t check_driver() {
  static const bool is_sufficient = setting("DRIVER", 13000) / 1000 >= RUNTIME_VERSION / 1000;
  return is_sufficient ? initialize() : cudaErrorInsufficientDriver;
}

template <class Body>
cudaError_t with_context(Body body) {
  cudaError_t error = check_driver();
  if (error == cudaSuccess) error = make_current(current_device());
  return remember(error == cudaSuccess ? body() : error);
}

// CUDA Programming Guide, "Multi-Device System": work must go to a stream of the current device.
template <class Body>
cudaError_t with_stream(cudaStream_t handle, Body body) {
  return with_context([&] {
    auto stream = Stream::find(handle, current_device());
    return stream && stream->device() == current_device() ? body(*stream) : cudaErrorInvalidResourceHandle;
  });
}

struct Rectangle {
  std::size_t width, rows;
  std::size_t span(std::size_t pitch) const { return (rows - 1) * pitch + width; }
};

std::shared_ptr<std::byte> contents(const void* pointer, std::size_t bytes) {
  if (device_of(pointer) >= 0) return access(pointer, bytes, "a copy");
  return {std::shared_ptr<void>(), static_cast<std::byte*>(const_cast<void*>(pointer))};
}

void copy_rows(void* to, std::size_t to_pitch, const void* from, std::size_t from_pitch, Rectangle shape) {
  auto target = contents(to, shape.span(to_pitch));
  auto source = contents(from, shape.span(from_pitch));
  if (target == nullptr || source == nullptr) return;
  for (std::size_t row = 0; row < shape.rows; ++row)
    std::memcpy(target.get() + row * to_pitch, source.get() + row * from_pitch, shape.width);
}

cudaError_t queue_copy(void* to, std::size_t to_pitch, const void* from, std::size_t from_pitch,
                       Rectangle shape, Stream& stream) {
  if (shape.width > to_pitch || shape.width > from_pitch) return cudaErrorInvalidPitchValue;
  if (shape.width == 0 || shape.rows == 0) return cudaSuccess;
  if (should_fail(Call::copy)) return cudaErrorUnknown;
  auto* target = static_cast<std::byte*>(to);
  auto* source = static_cast<const std::byte*>(from);
  if (target < source + shape.span(from_pitch) && source < target + shape.span(to_pitch) && shape.rows == 1) {
    report_violation("the source and the destination of a copy overlap");
    return cudaErrorInvalidValue;
  }
  auto bytes = static_cast<std::int64_t>(shape.width * shape.rows);
  ++counters().copies;
  if (device_of(from) < 0 && device_of(to) >= 0) counters().bytes_to_device += bytes;
  if (device_of(from) >= 0 && device_of(to) < 0) counters().bytes_to_host += bytes;
  StreamPoint end = stream.enqueue([=] { copy_rows(to, to_pitch, from, from_pitch, shape); });
  // "API synchronization behavior": a copy that involves pageable memory may be synchronous.
  auto is_pageable = [](const void* pointer) { return device_of(pointer) < 0 && !is_pinned(pointer); };
  if (is_pageable(to) || is_pageable(from)) end.wait();
  return cudaSuccess;
}

template <class Handle>
IpcHandle unwrap(const Handle& handle) {
  IpcHandle contents{};
  std::memcpy(&contents, handle.reserved, sizeof contents);
  return contents;
}

template <class Handle>
void wrap(const IpcHandle& contents, Handle& handle) {
  handle = {};
  std::memcpy(handle.reserved, &contents, sizeof contents);
}

}  // namespace

extern "C" {

cudaError_t cudaRuntimeGetVersion(int* version) {
  *version = RUNTIME_VERSION;
  return cudaSuccess;
}

cudaError_t cudaGetLastError() { return std::exchange(last_error, cudaSuccess); }

const char* cudaGetErrorString(cudaError_t error) {
  switch (error) {
    case cudaSuccess:
      return "no error";
    case cudaErrorInvalidValue:
      return "invalid argument";
    case cudaErrorMemoryAllocation:
      return "out of memory";
    case cudaErrorInitializationError:
      return "initialization error";
    case cudaErrorInsufficientDriver:
      return "CUDA driver version is insufficient for CUDA runtime version";
    case cudaErrorNoDevice:
      return "no CUDA-capable device is detected";
    case cudaErrorInvalidDevice:
      return "invalid device ordinal";
    case cudaErrorECCUncorrectable:
      return "uncorrectable ECC error encountered";
    case cudaErrorInvalidResourceHandle:
      return "invalid resource handle";
    case cudaErrorLaunchFailure:
      return "unspecified launch failure";
    default:
      return "unknown error";
  }
}

cudaError_t cudaGetDeviceCount(int* count) {
  cudaError_t error = check_driver();
  *count = error == cudaSuccess ? static_cast<int>(visible_cards().size()) : 0;
  return remember(error);
}

cudaError_t cudaGetDevice(int* device) {
  *device = current_device();
  return remember(check_driver());
}

cudaError_t cudaSetDevice(int device) {
  cudaError_t error = check_driver();
  return remember(error == cudaSuccess ? make_current(device) : error);
}

// The result's layout depends on the major version, so only the headers' version has this function.
#if RUNTIME_VERSION / 1000 == CUDART_VERSION / 1000
cudaError_t cudaGetDeviceProperties(cudaDeviceProp* properties, int device) {
  if (!is_device(device)) return remember(cudaErrorInvalidDevice);
  *properties = {};
  std::memcpy(properties->uuid.bytes, uuid_bytes(card_of(device)).data(), sizeof properties->uuid.bytes);
  properties->totalGlobalMem = memory_per_gpu();
  return cudaSuccess;
}
#endif

cudaError_t cudaDeviceCanAccessPeer(int* has_access, int device, int peer) {
  if (!is_device(device) || !is_device(peer)) return remember(cudaErrorInvalidDevice);
  *has_access = device != peer && setting("PEER_ACCESS", 1) != 0 ? 1 : 0;
  return cudaSuccess;
}

cudaError_t cudaDeviceSynchronize() {
  return with_context([] {
    Stream::synchronize_device(current_device());
    return device_status(current_device());
  });
}

cudaError_t cudaMemGetInfo(std::size_t* free, std::size_t* total) {
  return with_context([&] {
    *total = memory_per_gpu();
    *free = *total - std::min<std::size_t>(*total, memory_in_use(card_of(current_device()), true));
    return cudaSuccess;
  });
}

cudaError_t cudaMalloc(void** pointer, std::size_t bytes) {
  return with_context([&] { return allocate(current_device(), bytes, *pointer); });
}

// It may synchronize the device implicitly, so it always does.
cudaError_t cudaFree(void* pointer) {
  return with_context([&] {
    if (pointer == nullptr) return cudaSuccess;
    Stream::synchronize_device(device_of(pointer));
    return release(pointer);
  });
}

cudaError_t cudaHostAlloc(void** pointer, std::size_t bytes, unsigned) {
  return with_context([&] { return allocate_pinned(bytes, *pointer); });
}

cudaError_t cudaFreeHost(void* pointer) {
  return with_context([&] {
    Stream::synchronize_device(-1);
    return release_pinned(pointer);
  });
}

cudaError_t cudaStreamCreateWithFlags(cudaStream_t* stream, unsigned flags) {
  return with_context([&] {
    bool is_blocking = (flags & cudaStreamNonBlocking) == 0;
    *stream =
        Stream::create(current_device(), is_blocking ? Stream::Kind::blocking : Stream::Kind::non_blocking);
    return cudaSuccess;
  });
}

cudaError_t cudaStreamDestroy(cudaStream_t stream) {
  return remember(Stream::destroy(stream) ? cudaSuccess : cudaErrorInvalidResourceHandle);
}

cudaError_t cudaStreamQuery(cudaStream_t handle) {
  auto stream = Stream::find(handle, current_device());
  if (!stream) return remember(cudaErrorInvalidResourceHandle);
  bool is_idle = stream->end().is_reached();
  cudaError_t error = device_status(stream->device());
  return remember(error != cudaSuccess || is_idle ? error : cudaErrorNotReady);
}

cudaError_t cudaStreamSynchronize(cudaStream_t handle) {
  auto stream = Stream::find(handle, current_device());
  if (!stream) return remember(cudaErrorInvalidResourceHandle);
  stream->enqueue([] {}).wait();
  return remember(device_status(stream->device()));
}

cudaError_t cudaLaunchHostFunc(cudaStream_t stream, cudaHostFn_t function, void* data) {
  return with_stream(stream, [&](Stream& queue) {
    queue.enqueue([function, data] { function(data); });
    return cudaSuccess;
  });
}

// CUDA Programming Guide, "Multi-Device System": the event may belong to another device than the stream.
cudaError_t cudaStreamWaitEvent(cudaStream_t stream, cudaEvent_t handle, unsigned) {
  return with_stream(stream, [&](Stream& waiting) {
    auto event = Event::find(handle);
    if (event) event->block(waiting);
    return event ? cudaSuccess : cudaErrorInvalidResourceHandle;
  });
}

// cudaEventInterprocess must be combined with cudaEventDisableTiming.
cudaError_t cudaEventCreateWithFlags(cudaEvent_t* event, unsigned flags) {
  return with_context([&] {
    bool is_interprocess = (flags & cudaEventInterprocess) != 0;
    if (is_interprocess && (flags & cudaEventDisableTiming) == 0) return cudaErrorInvalidValue;
    *event = Event::create(current_device(), is_interprocess);
    return *event != nullptr ? cudaSuccess : cudaErrorMemoryAllocation;
  });
}

cudaError_t cudaEventDestroy(cudaEvent_t event) {
  return remember(Event::destroy(event) ? cudaSuccess : cudaErrorInvalidResourceHandle);
}

// The event and the stream must be of the same context.
cudaError_t cudaEventRecord(cudaEvent_t handle, cudaStream_t stream) {
  return with_stream(stream, [&](Stream& recorded) {
    auto event = Event::find(handle);
    if (!event || event->device() != recorded.device()) return cudaErrorInvalidResourceHandle;
    event->record(recorded);
    return cudaSuccess;
  });
}

cudaError_t cudaEventQuery(cudaEvent_t handle) {
  auto event = Event::find(handle);
  if (!event) return remember(cudaErrorInvalidResourceHandle);
  bool is_complete = event->is_complete();
  cudaError_t error = device_status(event->device());
  return remember(error != cudaSuccess || is_complete ? error : cudaErrorNotReady);
}

cudaError_t cudaMemcpyAsync(void* to, const void* from, std::size_t bytes, cudaMemcpyKind,
                            cudaStream_t stream) {
  return with_stream(stream,
                     [&](Stream& queue) { return queue_copy(to, bytes, from, bytes, {bytes, 1}, queue); });
}

// The width must not exceed either pitch.
cudaError_t cudaMemcpy2DAsync(void* to, std::size_t to_pitch, const void* from, std::size_t from_pitch,
                              std::size_t width, std::size_t rows, cudaMemcpyKind, cudaStream_t stream) {
  return with_stream(stream, [&](Stream& queue) {
    return queue_copy(to, to_pitch, from, from_pitch, {width, rows}, queue);
  });
}

cudaError_t cudaIpcGetMemHandle(cudaIpcMemHandle_t* handle, void* pointer) {
  return with_context([&] {
    IpcHandle contents{};
    cudaError_t error = export_memory(pointer, contents);
    wrap(contents, *handle);
    return error;
  });
}

cudaError_t cudaIpcOpenMemHandle(void** pointer, cudaIpcMemHandle_t handle, unsigned) {
  return with_context([&] { return import_memory(current_device(), unwrap(handle), *pointer); });
}

cudaError_t cudaIpcCloseMemHandle(void* pointer) {
  return with_context([&] { return close_import(pointer); });
}

cudaError_t cudaIpcGetEventHandle(cudaIpcEventHandle_t* handle, cudaEvent_t exported) {
  return with_context([&] {
    auto event = Event::find(exported);
    IpcHandle contents{};
    if (!event || !event->export_to(contents)) return cudaErrorInvalidResourceHandle;
    wrap(contents, *handle);
    return cudaSuccess;
  });
}

cudaError_t cudaIpcOpenEventHandle(cudaEvent_t* event, cudaIpcEventHandle_t handle) {
  return with_context([&] {
    *event = Event::open(current_device(), unwrap(handle));
    return *event != nullptr ? cudaSuccess : cudaErrorInvalidResourceHandle;
  });
}
}
