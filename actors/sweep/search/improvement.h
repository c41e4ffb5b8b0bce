// The expected improvement of a trial over known results (Jones, Schonlau, Welch: Efficient global
// optimization, 1998). With several objectives, it is that of the hypervolume (Emmerich, Giannakoglou,
// Naujoks, 2006). Logarithms keep tiny values comparable (Ament et al.: Unexpected improvements to expected
// improvement, 2023).
//
// Pure, and constant once it is constructed; any thread.
#pragma once

#include <vector>

#include "actors/sweep/search/gaussian.h"

namespace troupe::sweep {

class Improvement {
 public:
  // Each result has a loss for each objective. There must be at least one result.
  explicit Improvement(std::vector<std::vector<double>> results);

  // Takes an independent estimate for each objective.
  double log_expected(const std::vector<GaussianProcess::Estimate>& estimates) const;

 private:
  struct Box {
    std::vector<double> lower, upper;
  };
  void remove_dominated(const std::vector<double>& result);

  std::vector<Box> boxes_;  // They divide the losses that would be an improvement.
};

// Returns the logarithm of the probability that the estimated value is positive.
double log_probability_of_positive(const GaussianProcess::Estimate& estimate);

}  // namespace troupe::sweep
