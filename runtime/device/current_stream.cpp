#include "runtime/device/current_stream.h"

#include <dlfcn.h>

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <utility>
#include <vector>

namespace troupe {
namespace {

using DeviceAndStream = std::pair<int, DeviceDriver::Stream>;

thread_local std::vector<DeviceAndStream> guarded_streams;

// The unfinished work of guards that have ended. It is shared by all threads, because a result may be sent by
// another thread than the thread that produced it.
struct EndedGuards {
  std::mutex mutex;
  std::multimap<int, StreamFence> by_device;

  static EndedGuards& get() {
    static auto* guards = new EndedGuards;
    return *guards;
  }
  void forget_finished() {
    std::erase_if(by_device, [](const auto& entry) {
      auto done = entry.second.done();
      return done && *done;
    });
  }
};

// A function of libtorch's stable C interface (torch/csrc/inductor/aoti_torch/c/shim.h). It returns 0 on
// success.
using TorchCurrentStream = std::int32_t (*)(std::int32_t device, void** stream);

TorchCurrentStream find_torch_function() {
  constexpr const char* kName = "aoti_torch_get_current_cuda_stream";
  static std::atomic<void*> cached{nullptr};
  void* function = cached.load(std::memory_order_acquire);
  // libtorch may be loaded at any time, so a failed search is repeated.
  if (function == nullptr) function = ::dlsym(RTLD_DEFAULT, kName);
  if (function != nullptr) cached.store(function, std::memory_order_release);
  return reinterpret_cast<TorchCurrentStream>(function);
}

}  // namespace

DeviceDriver::Stream current_stream(int device) {
  for (auto guard = guarded_streams.rbegin(); guard != guarded_streams.rend(); ++guard) {
    if (guard->first == device) return guard->second;
  }
  void* stream = nullptr;
  TorchCurrentStream from_torch = find_torch_function();
  return from_torch != nullptr && from_torch(device, &stream) == 0 ? stream : nullptr;
}

void push_current_stream(int device, DeviceDriver::Stream stream) {
  guarded_streams.emplace_back(device, stream);
}

void pop_current_stream(DeviceDriver& driver) {
  if (guarded_streams.empty()) return;
  auto [device, stream] = guarded_streams.back();
  guarded_streams.pop_back();
  StreamFence fence = StreamFence::after(driver, device, stream);
  EndedGuards& ended = EndedGuards::get();
  std::lock_guard lock(ended.mutex);
  ended.forget_finished();
  ended.by_device.emplace(device, std::move(fence));
}

StreamFence current_work(DeviceDriver& driver, int device) {
  StreamFence fence = StreamFence::after(driver, device, current_stream(device));
  EndedGuards& ended = EndedGuards::get();
  std::lock_guard lock(ended.mutex);
  ended.forget_finished();
  auto [first, last] = ended.by_device.equal_range(device);
  while (first != last) {
    fence.add(first->second);
    // A fence that has failed, for example because of another GPU's stream, fails one operation.
    first = first->second.done() ? std::next(first) : ended.by_device.erase(first);
  }
  return fence;
}

}  // namespace troupe
