#include "tests/train/torch/emulated_device.h"

#include <ATen/EmptyTensor.h>
#include <ATen/core/dispatch/Dispatcher.h>
#include <ATen/detail/PrivateUse1HooksInterface.h>
#include <ATen/ops/_reshape_alias_native.h>
#include <ATen/ops/as_strided_native.h>
#include <ATen/ops/empty.h>
#include <ATen/ops/from_blob.h>
#include <ATen/ops/view_native.h>
#include <c10/core/impl/FakeGuardImpl.h>
#include <torch/library.h>
#include <troupe/device.h>

#include <algorithm>
#include <atomic>
#include <bit>
#include <map>
#include <mutex>
#include <utility>
#include <vector>

namespace troupe::test::emulated_device {

const at::Device kDevice(at::kPrivateUse1, 0);
std::atomic<std::int64_t> bytes_copied_by_libtorch{0}, kernel_count{0}, host_wait_count{0};

std::int64_t kernels() { return kernel_count; }
std::int64_t host_waits() { return host_wait_count; }

std::int64_t bytes_copied() {
  gpu_emulator::Counters counters = gpu_emulator::find_control()->counters();
  return bytes_copied_by_libtorch + counters.bytes_to_device + counters.bytes_to_host;
}

// Like libtorch's CUDA allocator, it reuses memory at once.
class Allocator : public at::Allocator {
 public:
  static Allocator& instance() {
    static auto* allocator = new Allocator;
    return *allocator;
  }
  at::DataPtr allocate(std::size_t bytes) override {
    auto size = static_cast<std::int64_t>(std::bit_ceil(std::max<std::size_t>(bytes, 256)));
    std::lock_guard lock(mutex_);
    auto cached = free_.extract(size);
    Tensor* memory = cached ? cached.mapped() : new Tensor(empty_on(Device::cuda(0), DType::u8, {size}));
    return {memory->data(), memory, &give_back, kDevice};
  }
  void copy_data(void*, const void*, std::size_t) const override { TORCH_CHECK(false, "not emulated"); }

 private:
  static void give_back(void* context) {
    std::lock_guard lock(instance().mutex_);
    instance().free_.emplace(static_cast<Tensor*>(context)->numel(), static_cast<Tensor*>(context));
  }

  std::mutex mutex_;
  std::multimap<std::int64_t, Tensor*> free_;
};

at::Tensor on_host(const at::Tensor& tensor) {
  if (!tensor.defined() || tensor.is_cpu()) return tensor;
  if (tensor.numel() == 0) return at::empty(tensor.sizes(), tensor.scalar_type());
  gpu_emulator::find_control()->synchronize(0, nullptr);
  std::size_t bytes = at::detail::computeStorageNbytes(tensor.sizes(), tensor.strides(), tensor.itemsize());
  return at::from_blob(gpu_emulator::find_control()->access(0, tensor.data_ptr(), bytes), tensor.sizes(),
                       tensor.strides(), tensor.scalar_type());
}

at::Tensor empty_strided(at::IntArrayRef sizes, at::IntArrayRef strides, std::optional<at::ScalarType> type,
                         std::optional<at::Layout> = {}, std::optional<at::Device> = {},
                         std::optional<bool> = {}) {
  return at::detail::empty_strided_generic(sizes, strides, &Allocator::instance(),
                                           c10::DispatchKeySet(c10::DispatchKey::PrivateUse1),
                                           type.value_or(at::kFloat));
}

at::Tensor empty(at::IntArrayRef sizes, std::optional<at::ScalarType> type, std::optional<at::Layout> = {},
                 std::optional<at::Device> = {}, std::optional<bool> = {},
                 std::optional<at::MemoryFormat> format = {}) {
  return at::detail::empty_generic(sizes, &Allocator::instance(),
                                   c10::DispatchKeySet(c10::DispatchKey::PrivateUse1),
                                   type.value_or(at::kFloat), format);
}

const at::Tensor& resize_in_place(const at::Tensor& tensor, at::IntArrayRef sizes,
                                  std::optional<at::MemoryFormat> = {}) {
  if (tensor.sizes() == sizes) return tensor;
  if (c10::multiply_integers(sizes) > tensor.numel()) {
    tensor.unsafeGetTensorImpl()->set_storage_keep_dtype(empty(sizes, tensor.scalar_type()).storage());
    tensor.unsafeGetTensorImpl()->set_storage_offset(0);
  }
  tensor.unsafeGetTensorImpl()->set_sizes_contiguous(sizes);
  return tensor;
}

at::Tensor copy_from(const at::Tensor& from, const at::Tensor& to, bool non_blocking) {
  ++(from.is_cpu() != to.is_cpu() && !non_blocking ? host_wait_count : kernel_count);
  if (from.is_cpu() != to.is_cpu()) bytes_copied_by_libtorch += static_cast<std::int64_t>(to.nbytes());
  on_host(to).copy_(on_host(from));
  return to;
}

at::Scalar read_scalar(const at::Tensor& tensor) {
  ++host_wait_count;
  bytes_copied_by_libtorch += static_cast<std::int64_t>(tensor.nbytes());
  return on_host(tensor).item();
}

void run_cpu_kernel(const c10::OperatorHandle& operation, torch::jit::Stack* stack) {
  ++(operation.hasTag(at::Tag::dynamic_output_shape) || operation.hasTag(at::Tag::data_dependent_output)
         ? host_wait_count
         : kernel_count);
  std::vector<std::pair<at::Tensor, at::Tensor>> arguments;  // On the host and on the device.
  auto to_host = [&](const at::Tensor& tensor) {
    TORCH_CHECK(!tensor.defined() || !tensor.is_cpu() || tensor.dim() == 0, operation.schema().name(),
                " mixes CPU and device tensors");
    return arguments.emplace_back(on_host(tensor), tensor).first;
  };
  for (auto value = stack->end() - std::ssize(operation.schema().arguments()); value != stack->end();
       ++value) {
    if (value->isTensor()) *value = to_host(value->toTensor());
    if (value->isDevice()) *value = at::Device(at::kCPU);
    if (!value->isTensorList()) continue;
    std::vector<at::Tensor> tensors = value->toTensorVector();
    for (at::Tensor& tensor : tensors) tensor = to_host(tensor);
    *value = tensors;
  }
  operation.redispatchBoxed(c10::DispatchKeySet(c10::DispatchKey::CPU), stack);
  for (auto value = stack->end() - std::ssize(operation.schema().returns()); value != stack->end(); ++value) {
    if (!value->isTensor() || !value->toTensor().defined()) continue;
    at::Tensor host = value->toTensor();
    auto argument =
        std::ranges::find_if(arguments, [&](const auto& pair) { return pair.first.is_same(host); });
    at::Tensor result = argument != arguments.end() ? argument->second : empty({0}, host.scalar_type());
    if (result.sizes() != host.sizes()) on_host(resize_in_place(result, host.sizes())).copy_(host);
    *value = result;
  }
}

TORCH_LIBRARY_IMPL(aten, PrivateUse1, library) {
  library.impl("empty.memory_format", &empty);
  library.impl("empty_strided", &empty_strided);
  library.impl("resize_", &resize_in_place);
  library.impl("_copy_from", &copy_from);
  library.impl("_local_scalar_dense", &read_scalar);
  library.impl("as_strided", &at::native::as_strided_tensorimpl);
  library.impl("_has_compatible_shallow_copy_type",
               [](const at::Tensor&, const at::Tensor&) { return true; });
  library.impl("view", &at::native::view);
  library.impl("_reshape_alias", &at::native::_reshape_alias);
}

TORCH_LIBRARY_IMPL(_, PrivateUse1, library) {
  library.fallback(torch::CppFunction::makeFromBoxedFunction<&run_cpu_kernel>());
}

struct Hooks : at::PrivateUse1HooksInterface {
  bool hasPrimaryContext(at::DeviceIndex) const override { return true; }
};

C10_REGISTER_GUARD_IMPL(PrivateUse1, c10::impl::FakeGuardImpl<at::kPrivateUse1>);

at::Device open() {
  static std::once_flag once;
  std::call_once(once, [] {
    c10::register_privateuse1_backend("emulated");
    at::RegisterPrivateUse1HooksInterface(new Hooks);
  });
  return kDevice;
}

}  // namespace troupe::test::emulated_device

// The wheel registers its CUDA kernels when it is loaded. The emulator, which replaces its CUDA runtime, has
// none.
extern "C" {
void** __cudaRegisterFatBinary(void*) {
  static void* handle = nullptr;
  return &handle;
}
void __cudaRegisterFatBinaryEnd() {}
void __cudaRegisterFunction() {}
void __cudaRegisterVar() {}
void __cudaUnregisterFatBinary() {}
}

// libtorch's own CUDA backend must not find the emulator's GPUs.
namespace c10::cuda {
DeviceIndex device_count() noexcept { return 0; }
}  // namespace c10::cuda

// Troupe orders its collective operations after libtorch's current stream. This device has only the default.
extern "C" std::int32_t aoti_torch_get_current_cuda_stream(std::int32_t /*device*/, void** stream) {
  *stream = nullptr;
  return 0;
}
