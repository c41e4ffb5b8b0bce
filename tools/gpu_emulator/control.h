// The emulator's interface for tests, beyond NVIDIA's interfaces. Devices are numbered as CUDA numbers them
// in this process. Thread-safe.
#pragma once

#include <dlfcn.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <future>
#include <string>
#include <vector>

namespace gpu_emulator {

// The counters of this process.
template <class Number>
struct BasicCounters {
  // The objects that exist now.
  Number allocations{}, host_allocations{}, mappings{}, streams{}, events{}, communicators{};
  // Totals.
  Number allocation_calls{}, free_calls{}, handles_opened{}, copies{}, bytes_to_device{}, bytes_to_host{};
  Number communicators_finalized{}, communicators_aborted{}, nccl_launches{};
};
using Counters = BasicCounters<std::int64_t>;

enum class Call { allocate, allocate_host, copy, export_memory };
inline constexpr std::size_t kFailingCalls = 4;

class Control {
 public:
  virtual Counters counters() = 0;
  // The bytes that all live processes of this host have allocated, without their contexts.
  virtual std::uint64_t host_wide_memory_in_use() = 0;
  virtual void set_memory_per_gpu(std::uint64_t bytes) = 0;
  virtual void set_network_delay(std::chrono::milliseconds delay) = 0;

  // Allocations fail as out of memory.
  virtual void fail_next(Call call, int count) = 0;
  // These faults affect all processes that share TROUPE_EMULATOR_DIRECTORY.
  virtual void hang(int device, bool hangs) = 0;
  virtual void lose_gpu(int device) = 0;
  virtual void raise_xid(int device, int xid) = 0;
  virtual void add_ecc_error(int device) = 0;  // An uncorrectable one.

  // A null stream is the default stream.
  virtual void* create_stream(int device) = 0;
  virtual void launch(int device, void* stream, std::function<void()> kernel) = 0;
  // Launches a kernel that ends when `released` is ready.
  virtual void launch_blocked(int device, void* stream, std::shared_future<void> released) = 0;
  virtual void synchronize(int device, void* stream) = 0;
  // Returns whether each stream of the device is idle, or waits for another stream, a peer or a release.
  virtual bool has_settled(int device) = 0;
  // For kernels: the host address of device memory.
  virtual void* access(int device, const void* pointer, std::size_t bytes) = 0;
  // Returns a device pointer whose contents are this host memory, so that a test can inspect it without CUDA.
  virtual void* as_device_pointer(int device, void* host) = 0;

  // From now on, violations are collected instead of aborting the process.
  virtual void collect_violations() = 0;
  virtual std::vector<std::string> take_violations() = 0;

 protected:
  ~Control() = default;
};

// Returns null unless the emulator is on the loader's path.
inline Control* find_control() {
  static Control* const found = []() -> Control* {
    void* driver = ::dlopen("libcuda.so.1", RTLD_NOW);
    void* function = driver != nullptr ? ::dlsym(driver, "troupe_emulator_control") : nullptr;
    return function != nullptr ? reinterpret_cast<Control* (*)()>(function)() : nullptr;
  }();
  return found;
}

}  // namespace gpu_emulator
