#include "tools/troupe/gpu_check/cuda_work.h"

#include <dlfcn.h>
#include <fmt/core.h>

#include <array>
#include <stdexcept>
#include <thread>

#include "runtime/group/gpu_inventory.h"

namespace troupe::gpu_check {
namespace {

// The driver compiles PTX for any GPU. Each thread multiplies one element.
constexpr const char* kScaleKernel = R"(.version 7.0
.target sm_52
.address_size 64
.visible .entry scale(.param .u64 values, .param .f32 factor, .param .u32 count) {
  .reg .pred %is_outside;
  .reg .u32 %block, %width, %thread, %index, %count;
  .reg .u64 %address, %offset;
  .reg .f32 %value, %factor;
  mov.u32 %block, %ctaid.x;
  mov.u32 %width, %ntid.x;
  mov.u32 %thread, %tid.x;
  mad.lo.u32 %index, %block, %width, %thread;
  ld.param.u32 %count, [count];
  setp.ge.u32 %is_outside, %index, %count;
  @%is_outside ret;
  ld.param.u64 %address, [values];
  cvta.to.global.u64 %address, %address;
  mul.wide.u32 %offset, %index, 4;
  add.u64 %address, %address, %offset;
  ld.param.f32 %factor, [factor];
  ld.global.f32 %value, [%address];
  mul.f32 %value, %value, %factor;
  st.global.f32 [%address], %value;
  ret;
}
)";

// The arguments must have exactly the sizes of the function's parameters. Its result is a status.
template <class... Arguments>
void call_cuda(const std::string& library, const char* name, Arguments... arguments) {
  void* loaded = ::dlopen(library.c_str(), RTLD_NOW | RTLD_NOLOAD);
  void* function = loaded == nullptr ? nullptr : ::dlsym(loaded, name);
  if (function == nullptr) throw std::runtime_error(fmt::format("{} is not in {}", name, library));
  if (int status = reinterpret_cast<int (*)(Arguments...)>(function)(arguments...); status != 0)
    throw std::runtime_error(fmt::format("{} failed with CUDA error {}", name, status));
}

}  // namespace

void scale_with_kernel(const Tensor& tensor, float factor) {
  constexpr unsigned kThreads = 256;
  const std::string driver = "libcuda.so.1";
  // Since CUDA 12, this makes the device's primary context current.
  call_cuda(take_gpu_inventory().runtime_path, "cudaSetDevice", 0);
  void* module = nullptr;
  void* kernel = nullptr;
  call_cuda(driver, "cuModuleLoadData", &module, kScaleKernel);
  call_cuda(driver, "cuModuleGetFunction", &kernel, module, "scale");
  void* values = tensor.data();
  auto count = static_cast<unsigned>(tensor.numel());
  std::array<void*, 3> parameters = {static_cast<void*>(&values), &factor, &count};
  void* none = nullptr;
  call_cuda(driver, "cuLaunchKernel", kernel, (count + kThreads - 1) / kThreads, 1U, 1U, kThreads, 1U, 1U, 0U,
            none, parameters.data(), none);
  call_cuda(driver, "cuStreamSynchronize", none);
  call_cuda(driver, "cuModuleUnload", module);
}

void stall_default_stream() {
  std::string runtime = take_gpu_inventory().runtime_path;
  void (*sleep)(void*) = [](void*) { std::this_thread::sleep_for(std::chrono::minutes(10)); };
  void* none = nullptr;
  call_cuda(runtime, "cudaSetDevice", 0);
  call_cuda(runtime, "cudaLaunchHostFunc", none, sleep, none);
}

}  // namespace troupe::gpu_check
