// Helpers for tests that run on the GPU emulator. Thread-safe.
#pragma once

#include <dlfcn.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <thread>

#include "core/tensor/tensor.h"
#include "tools/gpu_emulator/control.h"

namespace troupe::test {

// Loads the emulator that is built next to this executable, with 8 GPUs by default. Call it before anything
// uses CUDA. Returns null in a build without CUDA.
inline gpu_emulator::Control* load_emulator() {
  static gpu_emulator::Control* const control = []() -> gpu_emulator::Control* {
    ::setenv("TROUPE_EMULATOR_GPUS", "8", 0);
    ::setenv("NCCL_SOCKET_IFNAME", "lo", 0);
    ::unsetenv("CUDA_VISIBLE_DEVICES");
    auto directory = std::filesystem::read_symlink("/proc/self/exe").parent_path() / "gpu_emulator";
    for (const char* library : {"libcuda.so.1", "libcudart.so.13", "libnccl.so.2"}) {
      if (::dlopen((directory / library).c_str(), RTLD_NOW) == nullptr) return nullptr;
    }
    return gpu_emulator::find_control();
  }();
  return control;
}

#define SKIP_WITHOUT_EMULATOR() \
  if (::troupe::test::load_emulator() == nullptr) GTEST_SKIP() << "the GPU emulator needs the CUDA headers"

inline gpu_emulator::Control& emulator() { return *gpu_emulator::find_control(); }

// Work that starts without waiting for a slow kernel reads the old values. A test that passes does not depend
// on it.
inline constexpr std::chrono::milliseconds kSlowKernel{300};

// For kernels: the elements of a contiguous f32 tensor.
inline std::span<float> elements_on_gpu(int device, const void* data, std::int64_t count) {
  auto size = static_cast<std::size_t>(count);
  return {static_cast<float*>(emulator().access(device, data, size * sizeof(float))), size};
}

// Like a real kernel, it does not keep the tensor alive.
inline void launch_fill(const Tensor& tensor, float value, void* stream = nullptr,
                        std::chrono::milliseconds duration = kSlowKernel) {
  int device = tensor.device().index;
  emulator().launch(device, stream, [device, data = tensor.data(), count = tensor.numel(), value, duration] {
    std::this_thread::sleep_for(duration);
    std::ranges::fill(elements_on_gpu(device, data, count), value);
  });
}

// A kernel that runs until it is released or destroyed.
class BlockedKernel {
 public:
  explicit BlockedKernel(int device, void* stream = nullptr) {
    emulator().launch_blocked(device, stream, released_->get_future());
  }
  void release() { released_.reset(); }

 private:
  std::unique_ptr<std::promise<void>> released_ =
      std::make_unique<std::promise<void>>();  // Ready when destroyed.
};

// The limit only ends a test that would hang.
template <class Condition>
bool becomes_true(Condition condition) {
  auto limit = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (!condition()) {
    if (std::chrono::steady_clock::now() > limit) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  return true;
}

}  // namespace troupe::test
