#include "actors/train/rank/state.h"

#define XXH_INLINE_ALL
#include <fmt/core.h>
#include <xxhash.h>

#include <algorithm>
#include <cmath>
#include <cstring>
#include <set>

#include "actors/support/checked.h"

namespace troupe::train {
namespace {

Tensor zeros(std::size_t size) { return Tensor::zeros(DType::f32, {static_cast<std::int64_t>(size)}); }

void expect_trainable(const Parameter& one, std::set<const void*>& seen) {
  auto refuse = [&](const std::string& why) { throw_invalid("parameter {} {}", one.name, why); };
  const Tensor& value = one.value;
  if (!value.defined()) refuse("is undefined; create it in the model's constructor");
  if (value.dtype() != DType::f32 || !value.device().is_cpu() || !value.is_contiguous())
    refuse(
        fmt::format("must be a contiguous f32 tensor on the CPU, got {}; return such a copy from "
                    "Model::parameters() and read its values back in Model::parameters_changed()",
                    value.describe()));
  if (value.numel() > 0 && !seen.insert(value.data()).second)
    refuse("is the same tensor as another parameter; list a shared tensor only once");
}

}  // namespace

std::vector<std::int64_t> shape_of(const Tensor& tensor) {
  return {tensor.shape().begin(), tensor.shape().begin() + tensor.shape().size()};
}

void check_trainable(const std::vector<Parameter>& parameters) {
  std::set<const void*> seen;
  for (const Parameter& parameter : parameters) expect_trainable(parameter, seen);
}

State::State(std::vector<Parameter> parameters, const Settings& settings)
    : settings_(settings), parameters_(std::move(parameters)) {
  check_trainable(parameters_);
  std::vector<std::vector<std::string>> names;
  for (const Parameter& one : parameters_) {
    names.push_back({one.name});
    size_ += static_cast<std::size_t>(one.value.numel());
  }
  if (size_ == 0) throw_invalid("the model has no parameters");
  options_ = detail::options_of_parameters(settings_, names);
  everything_ = parameters_;
  if (settings_.has_second || settings_.momentum > 0) {
    first_ = zeros(size_);
    everything_.push_back({detail::kFirstMoment, first_});
  }
  if (settings_.has_second) {
    second_ = zeros(size_);
    everything_.push_back({detail::kSecondMoment, second_});
  }
}

std::vector<detail::StateTensor> State::tensors() const {
  std::vector<detail::StateTensor> tensors;
  for (const Parameter& tensor : everything_) {
    auto role = tensor.is_trainable ? detail::TensorRole::parameter : detail::TensorRole::buffer;
    if (tensors.size() >= parameters_.size()) role = detail::TensorRole::optimizer;
    tensors.push_back({tensor.name, shape_of(tensor.value), DType::f32, role});
  }
  return tensors;
}

std::vector<detail::Slice> State::slices() const {
  std::vector<detail::Slice> slices;
  slices.reserve(everything_.size());
  for (std::uint32_t i = 0; i < everything_.size(); ++i)
    slices.push_back({i, 0, everything_[i].value.numel()});
  return slices;
}

void State::read(const detail::Slice& slice, void* memory) const {
  Tensor part =
      everything_.at(slice.tensor).value.reshape({-1}).slice(0, slice.offset, slice.offset + slice.count);
  std::memcpy(memory, part.data(), part.nbytes());
}

void State::write(const detail::Slice& slice, const void* memory) {
  Tensor part =
      everything_.at(slice.tensor).value.reshape({-1}).slice(0, slice.offset, slice.offset + slice.count);
  std::memcpy(part.data(), memory, part.nbytes());
  changed();
}

std::vector<Tensor> State::shaped(const Tensor& flat) const {
  std::vector<Tensor> out;
  out.reserve(parameters_.size());
  std::int64_t at = 0;
  for (const Parameter& one : parameters_) {
    const Tensor& value = one.value;
    out.push_back(flat.slice(0, at, at + value.numel()).reshape(value.shape()));
    at += value.numel();
  }
  return out;
}

// Returns the norm of the gradient, which is not finite if any element is not.
double State::take_means(std::span<float> sums, float samples) const {
  double squared_norm = 0;
  for (const Parameter& parameter : parameters_) {
    auto own = sums.first(static_cast<std::size_t>(parameter.value.numel()));
    sums = sums.subspan(own.size());
    double squares = squared_norm;
    for (float& one : own) {
      one /= samples;
      squares += static_cast<double>(one) * one;
    }
    if (parameter.is_trainable || !std::isfinite(squares)) squared_norm = squares;
  }
  return std::sqrt(squared_norm);
}

bool State::step(std::span<float> sums, std::uint64_t samples, double rate) {
  double norm = take_means(sums, static_cast<float>(samples));
  if (!std::isfinite(norm)) return false;
  changed();
  ++steps;
  position += samples;
  gradient_norm = norm;
  std::size_t at = 0;
  for (std::size_t i = 0; i < parameters_.size(); ++i) {
    const Parameter& parameter = parameters_[i];
    auto lr = static_cast<float>(rate * options_[i].lr_scale);
    auto decay = static_cast<float>(options_[i].weight_decay);
    std::span<float> numbers = parameter.value.span<float>(), means = sums.subspan(at, numbers.size());
    if (parameter.is_trainable && settings_.clip > 0 && norm > settings_.clip)
      for (float& one : means) one *= static_cast<float>(settings_.clip / norm);
    if (!parameter.is_trainable)
      std::transform(numbers.begin(), numbers.end(), means.begin(), numbers.begin(), std::plus<>());
    else if (settings_.has_second)
      adamw(numbers, means.data(), at, lr, decay);
    else
      sgd(numbers, means.data(), at, lr, decay);
    at += numbers.size();
  }
  return true;
}

// Loshchilov and Hutter, 2019. `at` is the offset of these values among all parameters.
void State::adamw(std::span<float> numbers, const float* g, std::size_t at, float rate, float decay) {
  auto n = static_cast<double>(steps);
  auto beta1 = static_cast<float>(settings_.beta1);
  auto beta2 = static_cast<float>(settings_.beta2);
  auto epsilon = static_cast<float>(settings_.epsilon);
  auto first_share = static_cast<float>(1 - std::pow(beta1, n));
  auto second_share = static_cast<float>(1 - std::pow(beta2, n));
  float keeps = 1 - rate * decay;
  float* m = first_.span<float>().data() + at;
  float* v = second_.span<float>().data() + at;
  for (float& p : numbers) {
    *m = beta1 * *m + (1 - beta1) * *g;
    *v = beta2 * *v + (1 - beta2) * *g * *g;
    p = keeps * p - rate * (*m / first_share) / (std::sqrt(*v / second_share) + epsilon);
    ++g, ++m, ++v;
  }
}

void State::sgd(std::span<float> numbers, const float* g, std::size_t at, float rate, float decay) {
  auto momentum = static_cast<float>(settings_.momentum);
  float* m = first_.defined() ? first_.span<float>().data() + at : nullptr;
  for (float& p : numbers) {
    float step = *g++ + decay * p;
    if (m != nullptr) {
      step += momentum * *m;
      *m++ = step;
    }
    p -= rate * step;
  }
}

std::uint64_t State::digest() const {
  if (!digest_) digest_ = digest(parameters_);
  return *digest_;
}

std::uint64_t State::digest(std::span<const Parameter> parameters) {
  std::uint64_t all = 0;
  for (const Parameter& one : parameters)
    all = XXH3_64bits_withSeed(one.value.data(), one.value.nbytes(), all);
  return all;
}

}  // namespace troupe::train
