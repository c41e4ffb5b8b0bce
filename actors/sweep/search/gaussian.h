// A Gaussian process that predicts losses over the unit cube (Rasmussen, Williams: Gaussian processes for
// machine learning, 2006). It uses the Matérn 5/2 kernel, with a length scale for each parameter.
// Owner: the Bayesian searcher. Thread: any, one at a time.
#pragma once

#include <memory>
#include <vector>

#include "actors/sweep/search/searcher.h"

namespace troupe::sweep {

class GaussianProcess {
 public:
  // The hyperparameters of the kernel.
  struct Shape {
    std::vector<double> lengths;  // The logarithms of the length scales.
    double noise = 0;             // The logarithm of the noise variance, relative to that of the signal.
  };
  using Points = std::vector<const Point*>;

  // Returns the most likely shape for these values, which should have about mean 0 and variance 1.
  static Shape likeliest(const std::vector<Dimension>& dimensions, const Points& at,
                         const std::vector<double>& values);

  GaussianProcess(const std::vector<Dimension>& dimensions, const Points& at,
                  const std::vector<double>& values, Shape shape);
  ~GaussianProcess();
  GaussianProcess(GaussianProcess&&) noexcept;
  GaussianProcess& operator=(GaussianProcess&&) = delete;

  struct Estimate {
    double mean, deviation;
  };
  std::vector<Estimate> at(const Points& points) const;

 private:
  struct Parts;
  std::unique_ptr<Parts> parts_;
};

}  // namespace troupe::sweep
