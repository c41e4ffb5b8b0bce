// The differentiable operations of the decoder. They keep fewer tensors for the backward pass than their
// compositions from ATen would. Activations have the shape [tokens, features].
//
// Any thread. Errors: those of libtorch.
#pragma once

#include <ATen/Functions.h>
#include <ATen/TensorOperators.h>
#include <torch/csrc/autograd/custom_function.h>
#include <torch/version.h>

#include <algorithm>
#include <optional>

#include "troupe/torch_parallel/tensor_parallel.h"

#if defined(__aarch64__)
#include <sys/auxv.h>
#endif

static_assert(TORCH_VERSION_MAJOR * 100 + TORCH_VERSION_MINOR >= 205,
              "the decoder requires libtorch 2.5 or later");

namespace troupe::finetune::detail {

using torch::autograd::AutogradContext;
using torch::autograd::variable_list;

inline bool cpu_multiplies_bf16() {
#if defined(__x86_64__)
  return __builtin_cpu_supports("avx512bf16");
#elif defined(HWCAP2_BF16)
  return (::getauxval(AT_HWCAP2) & HWCAP2_BF16) != 0;
#else
  return false;
#endif
}

// Returns the type in which products with this tensor are computed. On a CPU without bf16 instructions, it is
// many times faster to convert the factors to f32 for the duration of one product.
inline at::ScalarType product_type(const at::Tensor& tensor) {
  bool is_emulated = tensor.is_cpu() && tensor.scalar_type() == at::kBFloat16 && !cpu_multiplies_bf16();
  return is_emulated ? at::kFloat : tensor.scalar_type();
}

// The operations choose their types themselves.
struct WithoutAutocast {
  c10::impl::ExcludeDispatchKeyGuard guard{c10::autocast_dispatch_keyset};
};

// Computes x W^T + scale * x A^T B^T. A and B are both present or both absent.
struct AdaptedProduct : torch::autograd::Function<AdaptedProduct> {
  static at::Tensor forward(AutogradContext* context, const at::Tensor& x, const at::Tensor& weight,
                            const std::optional<at::Tensor>& a, const std::optional<at::Tensor>& b,
                            double scale) {
    at::ScalarType type = product_type(x);
    at::Tensor input = x.to(type);
    at::Tensor output = at::mm(input, weight.to(type).t());
    at::Tensor reduced;
    if (a) {
      reduced = at::mm(input, a->to(type).t()).mul_(scale);
      output.addmm_(reduced, b->to(type).t());
    }
    context->save_for_backward({a || weight.requires_grad() ? x : at::Tensor(), weight,
                                a.value_or(at::Tensor()), b.value_or(at::Tensor()), reduced});
    context->saved_data["scale"] = scale;
    return output.to(x.scalar_type());
  }

  static variable_list backward(AutogradContext* context, const variable_list& gradients) {
    WithoutAutocast explicit_types;
    variable_list saved = context->get_saved_variables();
    at::ScalarType type = product_type(gradients[0]);
    at::Tensor gradient = gradients[0].to(type);
    at::Tensor input = saved[0].defined() ? saved[0].to(type) : at::Tensor();
    variable_list results(5);
    if (context->needs_input_grad(0)) results[0] = at::mm(gradient, saved[1].to(type));
    if (context->needs_input_grad(1)) results[1] = at::mm(gradient.t(), input);
    if (!saved[2].defined()) return results;
    at::Tensor of_reduced = at::mm(gradient, saved[3].to(type)).mul_(context->saved_data["scale"].toDouble());
    if (results[0].defined()) results[0].addmm_(of_reduced, saved[2].to(type));
    results[2] = at::mm(of_reduced.t(), input);
    results[3] = at::mm(gradient.t(), saved[4]);
    return results;
  }
};

inline at::Tensor product(const at::Tensor& x, const at::Tensor& weight) {
  return AdaptedProduct::apply(x, weight, std::optional<at::Tensor>(), std::optional<at::Tensor>(), 0.0);
}

// Zhang and Sennrich, 2019. It computes in f32.
struct RmsNorm : torch::autograd::Function<RmsNorm> {
  static at::Tensor forward(AutogradContext* context, const at::Tensor& x, const at::Tensor& weight,
                            double epsilon) {
    at::Tensor input = x.to(at::kFloat);
    at::Tensor inverse_rms = input.square().mean(at::IntArrayRef{-1}, true).add_(epsilon).rsqrt_();
    context->save_for_backward({x, weight, inverse_rms});
    return (input * inverse_rms).mul_(weight.to(at::kFloat)).to(x.scalar_type());
  }

  static variable_list backward(AutogradContext* context, const variable_list& gradients) {
    variable_list saved = context->get_saved_variables();
    at::Tensor normalized = saved[0].to(at::kFloat) * saved[2];
    at::Tensor gradient = gradients[0].to(at::kFloat);
    at::Tensor scaled = gradient * saved[1].to(at::kFloat);
    at::Tensor projection = (scaled * normalized).mean(at::IntArrayRef{-1}, true);
    return {scaled.addcmul_(normalized, projection, -1).mul_(saved[2]),
            context->needs_input_grad(1) ? (gradient * normalized).sum(0) : at::Tensor(), at::Tensor()};
  }
};

// Computes silu(gate) * up (Shazeer, 2020).
struct SwiGlu : torch::autograd::Function<SwiGlu> {
  static at::Tensor forward(AutogradContext* context, const at::Tensor& gate, const at::Tensor& up) {
    context->save_for_backward({gate, up});
    return at::silu(gate).mul_(up);
  }

  static variable_list backward(AutogradContext* context, const variable_list& gradients) {
    variable_list saved = context->get_saved_variables();
    return {at::silu_backward(gradients[0] * saved[1], saved[0]), at::silu(saved[0]).mul_(gradients[0])};
  }
};

struct Vocabulary {
  train::MeshGroup ranks;  // Each of them has its local_range() of the rows of the weight.
  std::int64_t size = 0;
};

// Sums the cross entropy of the logits x W^T over the targets in this rank's part of the vocabulary. Its
// gradients are those of the sum over all ranks. It holds the logits of only some tokens at a time, and
// therefore computes the gradients in the forward pass.
struct ChunkedCrossEntropy : torch::autograd::Function<ChunkedCrossEntropy> {
  static at::Tensor forward(AutogradContext* context, const at::Tensor& x, const at::Tensor& weight,
                            const at::Tensor& targets, const Vocabulary& vocabulary, bool needs_gradients) {
    std::int64_t max_logits = std::int64_t{1} << (x.is_cpu() ? 23 : 27);
    std::int64_t chunk = std::max<std::int64_t>(max_logits * vocabulary.ranks.size() / vocabulary.size, 1);
    train::Range own = train::local_range(vocabulary.ranks, vocabulary.size);
    at::ScalarType type = product_type(x);
    at::Tensor matrix = weight.to(type);
    at::TensorOptions floats = x.options().dtype(at::kFloat);
    at::Tensor loss = at::zeros({}, floats);
    at::Tensor of_x = needs_gradients ? at::empty_like(x) : at::Tensor();
    at::Tensor of_weight =
        needs_gradients && weight.requires_grad() ? at::zeros(weight.sizes(), floats) : at::Tensor();
    for (std::int64_t begin = 0; begin < x.size(0); begin += chunk) {
      at::Tensor input = x.slice(0, begin, begin + chunk).to(type);
      at::Tensor wanted = targets.slice(0, begin, begin + chunk).unsqueeze(1);
      at::Tensor logits = at::mm(input, matrix.t());
      at::Tensor scores = at::log_softmax(logits, 1, at::kFloat);
      if (vocabulary.ranks.size() > 1) {
        at::Tensor normalizer = logits.narrow(1, 0, 1).to(at::kFloat) - scores.narrow(1, 0, 1);
        scores += normalizer - train::logsumexp_over_ranks(vocabulary.ranks, normalizer);
      }
      logits.reset();
      at::Tensor is_foreign = train::detail::is_foreign_token(wanted, own, vocabulary.size);
      wanted = (wanted - own.begin).masked_fill_(is_foreign, 0);
      at::Tensor of_wanted = scores.gather(1, wanted);
      loss -= of_wanted.masked_fill(is_foreign, 0).sum();
      if (!needs_gradients) continue;
      at::Tensor of_logits =
          scores.exp_()
              .scatter_(1, wanted, at::where(is_foreign, of_wanted.exp(), of_wanted.expm1()))
              .to(type);
      of_x.slice(0, begin, begin + chunk).copy_(at::mm(of_logits, matrix));
      if (of_weight.defined()) of_weight += at::mm(of_logits.t(), input);
    }
    context->save_for_backward({of_x, of_weight});
    return loss;
  }

  static variable_list backward(AutogradContext* context, const variable_list& gradients) {
    variable_list saved = context->get_saved_variables();
    return {saved[0] * gradients[0], saved[1].defined() ? saved[1] * gradients[0] : at::Tensor(),
            at::Tensor(), at::Tensor(), at::Tensor()};
  }
};

inline at::Tensor cross_entropy(const at::Tensor& x, const at::Tensor& weight, const at::Tensor& targets,
                                const Vocabulary& vocabulary) {
  WithoutAutocast explicit_types;
  return train::all_reduce(vocabulary.ranks, ChunkedCrossEntropy::apply(x, weight, targets, vocabulary,
                                                                        at::GradMode::is_enabled()));
}

}  // namespace troupe::finetune::detail
