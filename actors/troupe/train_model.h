// What troupe::train trains: a class of the program's own.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "troupe/tensor.h"

namespace troupe::train {

using Numbers = std::vector<std::pair<std::string, double>>;

struct Parameter {
  std::string name;
  Tensor value;  // f32, contiguous, on the CPU; changed in place
  // False: it is measured, as the running mean of a BatchNorm is. In place of a gradient each sample says how
  // it is to change, and a step adds the mean of that.
  bool is_learnt = true;
};

struct Batch {
  std::vector<std::uint64_t> samples;  // their numbers, from 0
  std::uint64_t seed = 0;              // for what is random: the same whenever this batch is computed again
};

// What is trained. Each rank makes one, with the arguments of Trainer::run(), and calls it from one thread.
// What it throws ends the training.
class Model {
 public:
  Model() = default;
  virtual ~Model() = default;
  Model(const Model&) = delete;
  Model& operator=(const Model&) = delete;

  // Called before the constructor, with Trainer::seed(). A class whose first parameters are random hides it.
  static void seed_construction(std::uint64_t /*seed*/) {}

  // The same tensors each time. All ranks begin with the numbers of the first.
  virtual std::vector<Parameter> parameters() = 0;
  // They have other numbers than at the last gradients() or evaluate(), one of which comes next. A model that
  // computes on a GPU copies them there.
  virtual void parameters_changed() {}
  virtual std::uint64_t samples() const = 0;  // that there are to train on
  // Adds the gradients of each parameter, summed over the samples, to `sums`, which are shaped like them.
  // Returns the sum of their losses.
  virtual double gradients(const Batch& batch, const std::vector<Tensor>& sums) = 0;
  // Of the parameters as they are, on data that is not trained on: accuracy, say.
  virtual Numbers evaluate() { return {}; }
};

}  // namespace troupe::train
