// Tensors of libtorch and of Troupe that share memory.
//
//   auto gradients = troupe::from_torch(parameter.grad());   // the same memory, for a group
//   auto images = troupe::to_torch(batch);                   // the same memory, for a network
//
// Neither copies: the memory lives as long as one of the two tensors. Types that libtorch does not have (u16,
// u32, u64) throw WrongDType, negative strides and sparse tensors WrongShape, undefined ones UndefinedTensor.
// GPUs keep their index. What gradients know of a tensor stays with libtorch. Any thread.
//
// Link troupe::torch. It consists of headers only, so it is compiled with the libtorch of your project.
#pragma once

#include <ATen/Functions.h>
#include <ATen/core/Tensor.h>

#include <array>
#include <memory>
#include <utility>

#include "core/tensor/tensor.h"
#include "core/tensor/tensor_error.h"

namespace troupe {
namespace detail {

inline constexpr std::array<std::pair<DType, at::ScalarType>, 10> kTorchTypes = {{
    {DType::f16, at::kHalf},
    {DType::bf16, at::kBFloat16},
    {DType::f32, at::kFloat},
    {DType::f64, at::kDouble},
    {DType::i8, at::kChar},
    {DType::i16, at::kShort},
    {DType::i32, at::kInt},
    {DType::i64, at::kLong},
    {DType::u8, at::kByte},
    {DType::boolean, at::kBool},
}};

}  // namespace detail

// libtorch knows no tensors that are only to be read: clone() an object's before it is changed in place.
inline at::Tensor to_torch(const Tensor& tensor) {
  if (!tensor.defined()) throw UndefinedTensor("to_torch: the tensor is undefined; create it first");
  for (auto [dtype, type] : detail::kTorchTypes) {
    if (dtype != tensor.dtype()) continue;
    std::vector<std::int64_t> shape(tensor.shape().begin(), tensor.shape().end()),
        strides(tensor.strides().begin(), tensor.strides().end());
    for (std::int64_t stride : strides)
      if (stride < 0)
        throw WrongShape(tensor.describe() +
                         " has a negative stride, which libtorch does not support; call contiguous() first");
    Device device = tensor.device();
    auto options = at::TensorOptions(type).device(
        device.is_cpu() ? at::Device(at::kCPU)
                        : at::Device(at::kCUDA, static_cast<at::DeviceIndex>(device.index)));
    // libtorch may keep a tensor without elements at no address.
    if (tensor.numel() == 0) return at::empty(shape, options);
    return at::from_blob(tensor.data(), shape, strides, [owner = tensor](void*) {}, options);
  }
  throw WrongDType(tensor.describe() + ": libtorch does not support this dtype; convert to a signed dtype");
}

// Copies a lazily negated tensor, such as imag(x.conj()).
inline Tensor from_torch(const at::Tensor& tensor) {
  if (!tensor.defined())
    throw UndefinedTensor("from_torch: the tensor is undefined; does the parameter have a gradient?");
  if (tensor.layout() != at::kStrided)
    throw WrongShape("from_torch: the tensor's layout must be strided; call to_dense() first");
  if (!tensor.device().is_cpu() && !tensor.device().is_cuda())
    throw WrongDevice("from_torch: the tensor must be on the CPU or a CUDA device, got " +
                      tensor.device().str());
  for (auto [dtype, type] : detail::kTorchTypes) {
    if (type != tensor.scalar_type()) continue;
    // libtorch may only have noted that the elements are negated, or zero: the memory does not show it.
    auto owner = std::make_shared<at::Tensor>(tensor._is_zerotensor()
                                                  ? at::empty(tensor.sizes(), tensor.options()).zero_()
                                                  : tensor.detach().resolve_neg());
    auto sizes = owner->sizes(), steps = owner->strides();
    Dims shape(std::span(sizes.data(), sizes.size())), strides(std::span(steps.data(), steps.size()));
    Device device = tensor.device().is_cpu() ? Device::cpu() : Device::cuda(tensor.device().index());
    return Tensor::over(owner->data_ptr(), dtype, shape, strides, device, owner);
  }
  throw WrongDType(std::string("from_torch: unsupported dtype ") + at::toString(tensor.scalar_type()) +
                   "; convert to a dtype that troupe::Tensor supports");
}

}  // namespace troupe
