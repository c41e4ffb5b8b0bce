// Finds a local maximum within bounds, by projected L-BFGS (Nocedal, Wright: Numerical optimization, 2006).
//
// Pure; any thread.
#pragma once

#include <Eigen/Core>
#include <functional>

namespace troupe::sweep {

struct Slope {
  double value = 0;  // The search steps back from a point whose value is not finite.
  Eigen::VectorXd gradient;
};

struct AscentOptions {
  Eigen::VectorXd lower, upper;
  double first_step = 1;  // The length of the first step.
  double tolerance = 0;   // A smaller gain ends the search.
  int evaluations = 40;   // The maximum number of calls of the function.
};

// Moves `at` uphill.
void ascend(const std::function<Slope(const Eigen::VectorXd&)>& function, const AscentOptions& options,
            Eigen::VectorXd& at);

}  // namespace troupe::sweep
