// The interface between troupe::train and the model that it trains.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "troupe/tensor.h"

namespace troupe::train {

using Metrics = std::vector<std::pair<std::string, double>>;

struct Parameter {
  std::string name;
  Tensor value;  // A contiguous f32 CPU tensor, which the optimizer updates in place.
  // False for a buffer, such as the running mean of a BatchNorm. For a buffer, each sample contributes a
  // change instead of a gradient, and a step adds the mean change.
  bool is_trainable = true;

  bool trainable() const { return is_trainable; }
};

struct Batch {
  std::vector<std::uint64_t> samples;  // Sample indices, starting at 0.
  std::uint64_t seed = 0;   // Seeds dropout and augmentation. It is the same when a batch is recomputed.
  std::uint64_t step = 0;   // The number of completed steps.
  std::uint64_t epoch = 0;  // The epoch of the step's first sample, starting at 0.
};

// Each rank constructs one model from the arguments of Trainer::run() and calls it from one thread. An
// exception from the model fails the training.
class Model {
 public:
  Model() = default;
  virtual ~Model() = default;
  Model(const Model&) = delete;
  Model& operator=(const Model&) = delete;

  // Receives Trainer::seed() before the constructor runs. Define it to seed random initial weights.
  static void seed_construction(std::uint64_t /*seed*/) {}

  // Must return the same tensors on every call. All ranks start with the values of rank 0.
  virtual std::vector<Parameter> parameters() = 0;
  // Called before gradients() or evaluate() if the parameter values have changed. A model that computes on a
  // GPU copies them to the device here.
  virtual void parameters_changed() {}
  virtual std::uint64_t samples() const = 0;  // Returns the size of the training set.
  // Adds the gradients, summed over the samples, to `sums`, which have the shapes of the parameters. Returns
  // the sum of the losses.
  virtual double gradients(const Batch& batch, const std::vector<Tensor>& sums) = 0;
  // Returns validation metrics, such as accuracy, for the current parameters.
  virtual Metrics evaluate() { return {}; }
  // Returns CPU tensors that never change, but that belong in Result::parameters.
  virtual std::vector<Parameter> frozen_parameters() { return {}; }
};

namespace detail {

using TokenLists = std::vector<std::vector<std::int64_t>>;

// A second base class of a model that generates tokens after the training.
class Sampler {
 public:
  virtual ~Sampler() = default;
  // Runs on all ranks, as Model::evaluate() does. The result of rank 0 counts.
  virtual TokenLists sample() = 0;
};

}  // namespace detail
}  // namespace troupe::train
