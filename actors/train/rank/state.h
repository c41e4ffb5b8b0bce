// What a training knows after a step: the parameters, what the optimizer remembers, and how far it is. All
// ranks have the same.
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
  // InvalidArgument: tensors that cannot be trained.
  State(std::vector<Parameter> parameters, const Settings& settings);

  std::size_t size() const { return size_; }  // numbers in all parameters
  const std::vector<Parameter>& parameters() const { return parameters_; }
  // Tensors shaped like the parameters in memory for all of them.
  std::vector<Tensor> shaped(const Tensor& flat) const;

  // `sums`: of the gradients of so many samples. It is used up. False: they are no numbers, and nothing was
  // done.
  bool step(std::span<float> sums, std::uint64_t samples, double rate);

  std::uint64_t digest() const;  // of the parameters; remembered until the next step
  static std::uint64_t digest(std::span<const Parameter> parameters);
  void changed() { digest_.reset(); }  // somebody else has written to them
  // All that a copy needs, with its names: what travels to other ranks and into checkpoints.
  const std::vector<Parameter>& everything() const { return everything_; }
  // The same in the terms of an engine.
  std::vector<detail::StateTensor> tensors() const;
  std::vector<detail::Slice> slices() const;
  void read(const detail::Slice& slice, void* memory) const;
  void write(const detail::Slice& slice, const void* memory);

  std::uint64_t steps = 0;     // that were done
  std::uint64_t position = 0;  // samples that were used
  double gradient_norm = 0;    // of the last step

 private:
  double take_means(std::span<float> sums, float samples) const;
  void adamw(std::span<float> numbers, const float* g, std::size_t at, float rate, float decay);
  void sgd(std::span<float> numbers, const float* g, std::size_t at, float rate, float decay);

  Settings settings_;
  std::vector<Parameter> parameters_, everything_;
  std::vector<detail::ParameterOptions> options_;
  std::size_t size_ = 0;
  mutable std::optional<std::uint64_t> digest_;
  Tensor first_, second_;  // running means of gradients and of their squares; undefined: not needed
};

}  // namespace troupe::train
