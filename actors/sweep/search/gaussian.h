// A Gaussian process that predicts values over the unit cube (Rasmussen, Williams: Gaussian processes for
// machine learning, 2006). It has a constant mean and the Matérn 5/2 kernel, with a length scale for each
// parameter.
//
// Owner: the Bayesian searcher, whose dimensions and points must outlive it. Thread: any, one at a time.
#pragma once

#include <Eigen/Cholesky>
#include <Eigen/Core>
#include <vector>

#include "actors/sweep/search/searcher.h"

namespace troupe::sweep {

// Observed values after a monotonic transformation.
struct Warped {
  Eigen::VectorXd values;
  double log_jacobian = 0;  // The sum of the logarithms of the transformation's derivatives.
};

class GaussianProcess {
 public:
  struct Hyperparameters {
    // The logarithms of the length scales, and last that of the noise variance relative to the signal's.
    Eigen::VectorXd logarithms;
    std::size_t warp = 0;  // The index of the transformation.
  };
  using Points = std::vector<const Point*>;
  struct Estimate {
    double mean, deviation;  // Of the function, without the noise.
  };

  // Returns the most probable hyperparameters, among them the transformation under which the values are most
  // like a Gaussian process (Snelson, Rasmussen, Ghahramani: Warped Gaussian processes, 2004).
  static Hyperparameters fit(const std::vector<Dimension>& dimensions, const Points& at,
                             const std::vector<Warped>& warps);

  GaussianProcess(const std::vector<Dimension>& dimensions, Points at, Eigen::VectorXd values,
                  const Hyperparameters& hyperparameters);

  // Adds assumed observations, which change neither the constant mean nor the variance of the signal.
  void assume(const Points& at, const std::vector<double>& values);
  std::vector<Estimate> at(const Points& points) const;

 private:
  Eigen::MatrixXd correlations(const Points& points) const;
  void factorize();

  const std::vector<Dimension>& dimensions_;
  Points at_;
  Eigen::VectorXd values_, logarithms_, weights_;
  Eigen::LLT<Eigen::MatrixXd> solver_;
  double mean_ = 0, signal_ = 0;
};

}  // namespace troupe::sweep
