// The state of a training after a step: parameters, optimizer state and position. It is equal on all ranks.
//
// Owner: the rank. Thread: its own. The parameters are the model's own memory.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "troupe/detail/train_engine.h"
#include "troupe/train.h"

namespace troupe::train {

std::vector<std::int64_t> shape_of(const Tensor& tensor);
// Throws InvalidArgument unless the tensors are distinct, contiguous f32 CPU tensors.
void check_trainable(const std::vector<Parameter>& parameters);

class State {
 public:
  // Throws InvalidArgument if the tensors cannot be trained.
  State(std::vector<Parameter> parameters, const Settings& settings);

  std::size_t size() const { return size_; }  // The number of elements in all parameters.
  const std::vector<Parameter>& parameters() const { return parameters_; }
  // Returns views of `flat` that have the shapes of the parameters.
  std::vector<Tensor> shaped(const Tensor& flat) const;

  // Applies the gradient sums of `samples` samples, and overwrites `sums`. Returns false, and leaves the
  // state unchanged, if they are not finite.
  bool step(std::span<float> sums, std::uint64_t samples, double rate);

  std::uint64_t digest() const;  // Covers the parameters, and is cached until the next step.
  static std::uint64_t digest(std::span<const Parameter> parameters);
  void changed() { digest_.reset(); }  // Call it after writing to the parameters.
  // Returns all named tensors that are copied to other ranks and into checkpoints.
  const std::vector<Parameter>& everything() const { return everything_; }
  // The same in the terms of an engine.
  std::vector<detail::StateTensor> tensors() const;
  std::vector<detail::Slice> slices() const;
  void read(const detail::Slice& slice, void* memory) const;
  void write(const detail::Slice& slice, const void* memory);

  std::uint64_t steps = 0;     // The completed steps.
  std::uint64_t position = 0;  // The consumed samples.
  double gradient_norm = 0;    // Of the last step.

 private:
  double take_means(std::span<float> sums, float samples) const;
  void adamw(std::span<float> numbers, const float* g, std::size_t at, float rate, float decay);
  void sgd(std::span<float> numbers, const float* g, std::size_t at, float rate, float decay);

  Settings settings_;
  std::vector<Parameter> parameters_, everything_;
  std::vector<detail::ParameterOptions> options_;
  std::size_t size_ = 0;
  mutable std::optional<std::uint64_t> digest_;
  Tensor first_, second_;  // The moments of the optimizer. An unused moment is undefined.
};

}  // namespace troupe::train
