// Causal attention with libtorch's fused kernels. A window of w tokens includes the query's own token, and 0
// means no window.
//
// Any thread. Errors: those of libtorch.
#pragma once

#include <ATen/Context.h>
#include <torch/csrc/autograd/autograd.h>

#include <cstdio>
#include <map>
#include <mutex>
#include <tuple>

#include "troupe/torch_decoder/operations.h"

namespace troupe::finetune::detail {

// All tensors have the shape [documents, heads, length, head_dim]. Without a mask, the attention is causal.
inline at::Tensor attend_with_mask(const at::Tensor& q, const at::Tensor& k, const at::Tensor& v,
                                   const std::optional<at::Tensor>& mask, double dropout) {
  if (q.is_cpu() || (!mask && q.scalar_type() != at::kFloat))
    return at::scaled_dot_product_attention(q, k, v, mask, dropout, !mask, std::nullopt, true);
  // The only fused GPU kernel for masks and for f32 does not share heads.
  std::int64_t copies = q.size(1) / k.size(1);
  return at::scaled_dot_product_attention(q, k.repeat_interleave(copies, 1), v.repeat_interleave(copies, 1),
                                          mask, dropout, !mask);
}

// With a window, each block of queries attends only to the keys that it can reach, so the mask does not grow
// with the length.
inline at::Tensor attend_in_batch(const at::Tensor& q, const at::Tensor& k, const at::Tensor& v,
                                  std::int64_t window, double dropout) {
  // On an H100, libtorch would prefer cuDNN, which takes about a second to plan each new shape.
  if (!q.is_cpu()) at::globalContext().setSDPUseCuDNN(false);
  std::int64_t length = q.size(2);
  if (window == 0 || length <= window) return attend_with_mask(q, k, v, std::nullopt, dropout);
  std::int64_t block = std::min(length, std::max<std::int64_t>(window, 128));
  at::Tensor band = at::ones({block, window + block}, q.options().dtype(at::kBool)).tril_(window).triu_(1);
  variable_list outputs;
  for (const at::Tensor& queries : q.split(block, 2)) {
    std::int64_t begin = std::ssize(outputs) * block;
    std::int64_t before = std::min(begin, window);
    std::int64_t keys = before + queries.size(2);
    at::Tensor mask = band.narrow(0, 0, queries.size(2)).narrow(1, window - before, keys);
    outputs.push_back(attend_with_mask(queries, k.narrow(2, begin - before, keys),
                                       v.narrow(2, begin - before, keys), mask, dropout));
  }
  return at::cat(outputs, 2);
}

// FlashAttention for documents of any lengths, without padding or a mask. The tensors have the shape [tokens,
// heads, head_dim]. `bounds` has the first token of each document and the number of tokens, as int32 on the
// device.
inline at::Tensor attend_packed(const at::Tensor& q, const at::Tensor& k, const at::Tensor& v,
                                const at::Tensor& bounds, std::int64_t longest, std::int64_t window,
                                double dropout) {
  return std::get<0>(at::_flash_attention_forward(q.contiguous(), k.contiguous(), v.contiguous(), bounds,
                                                  bounds, longest, longest, dropout, true, false,
                                                  std::nullopt, window > 0 ? window - 1 : -1, 0));
}

// Returns the largest difference between attend_packed() and attend_in_batch() in the results and gradients
// of a small problem.
inline double packed_attention_error(const at::TensorOptions& options, std::int64_t head_dim) {
  constexpr std::int64_t kFirst = 5, kSecond = 12, kWindow = 7;
  at::AutoGradMode with_gradients(true);
  WithoutAutocast explicit_types;
  auto pattern = [&](std::int64_t heads, double frequency) {
    at::Tensor values =
        (at::arange((kFirst + kSecond) * heads * head_dim, at::kDouble).square() * frequency).sin();
    return values.view({-1, heads, head_dim}).to(options.dtype()).to(options.device()).requires_grad_();
  };
  variable_list inputs = {pattern(4, 0.7), pattern(2, 1.3), pattern(2, 2.9)};
  at::Tensor bounds =
      at::tensor(std::vector<std::int64_t>{0, kFirst, kFirst + kSecond}).to(at::kInt).to(options.device());
  variable_list documents;
  for (auto [begin, length] : {std::pair(std::int64_t{0}, kFirst), std::pair(kFirst, kSecond)}) {
    auto part = [&, begin = begin, length = length](std::size_t i) {
      return inputs[i].narrow(0, begin, length).transpose(0, 1).unsqueeze(0);
    };
    documents.push_back(attend_in_batch(part(0), part(1), part(2), kWindow, 0).squeeze(0).transpose(0, 1));
  }
  at::Tensor gradient = pattern(4, 0.3).detach();
  auto with_its_gradients = [&](const at::Tensor& output) {
    variable_list all = torch::autograd::grad({output}, inputs, {gradient});
    all.push_back(output.detach());
    for (at::Tensor& tensor : all) tensor = tensor.flatten().cpu().to(at::kFloat);
    return at::cat(all);
  };
  at::Tensor actual =
      with_its_gradients(attend_packed(inputs[0], inputs[1], inputs[2], bounds, kSecond, kWindow, 0));
  return (actual - with_its_gradients(at::cat(documents))).abs().max().item<double>();
}

// The kernel's support depends on the GPU, the build of libtorch and the size of a head, so it is tried once
// for each kind of queries.
inline bool can_attend_packed(const at::Tensor& queries, double dropout) {
  constexpr double kTolerance = 0.1;                 // The values are near 1, and bf16 has 8 bits.
  constexpr std::int64_t kMaxHeadWithDropout = 192;  // On some GPUs. A trial would use up random numbers.
  if (queries.is_cpu() || queries.element_size() != 2 ||
      (dropout > 0 && queries.size(2) > kMaxHeadWithDropout))
    return false;
  static std::mutex mutex;
  static std::map<std::pair<at::ScalarType, std::int64_t>, bool> known;
  std::lock_guard lock(mutex);
  auto [entry, is_new] = known.try_emplace({queries.scalar_type(), queries.size(2)}, false);
  if (!is_new) return entry->second;
  std::string problem;
  try {
    double error = packed_attention_error(queries.options(), queries.size(2));
    entry->second = error <= kTolerance;
    problem = c10::str("its results differ by ", error);
  } catch (const c10::Error& error) {
    problem = error.what_without_backtrace();
  }
  if (!entry->second)
    std::fprintf(
        stderr,
        "warning: attention pads its documents, which is slower, because FlashAttention is unusable: %s\n",
        problem.c_str());
  return entry->second;
}

}  // namespace troupe::finetune::detail
