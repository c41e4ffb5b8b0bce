#include "actors/sweep/search/ascent.h"

#include <cmath>
#include <vector>

namespace troupe::sweep {
namespace {

struct Secant {
  Eigen::VectorXd step, decrease;  // The change of the point, and the decrease of the gradient.
};

// Multiplies the gradient by the estimate of the inverse curvature, by the two-loop recursion.
Eigen::VectorXd newton_step(Eigen::VectorXd gradient, const std::vector<Secant>& secants) {
  std::vector<double> shares(secants.size());
  for (std::size_t i = secants.size(); i-- > 0;) {
    shares[i] = secants[i].step.dot(gradient) / secants[i].step.dot(secants[i].decrease);
    gradient -= shares[i] * secants[i].decrease;
  }
  gradient *= secants.back().step.dot(secants.back().decrease) / secants.back().decrease.squaredNorm();
  for (std::size_t i = 0; i < secants.size(); ++i) {
    const auto& [step, decrease] = secants[i];
    gradient += (shares[i] - decrease.dot(gradient) / step.dot(decrease)) * step;
  }
  return gradient;
}

}  // namespace

void ascend(const std::function<Slope(const Eigen::VectorXd&)>& function, const AscentOptions& options,
            Eigen::VectorXd& at) {
  constexpr double kBacktrack = 0.3;
  constexpr double kLongestStep = 4;  // In units of the first step.
  Slope here = function(at);
  std::vector<Secant> secants;
  for (int left = options.evaluations; left > 0 && std::isfinite(here.value);) {
    Eigen::ArrayXd rise = here.gradient;
    Eigen::ArrayXd is_free =
        ((rise > 0 && at.array() < options.upper.array()) || (rise < 0 && at.array() > options.lower.array()))
            .cast<double>();
    Eigen::VectorXd gradient = rise * is_free;
    if (!(gradient.norm() > 0)) return;
    Eigen::VectorXd step = options.first_step * gradient.normalized();
    if (!secants.empty()) step = newton_step(gradient, secants).array() * is_free;
    step *= std::min(1.0, kLongestStep * options.first_step / step.norm());
    Eigen::VectorXd next;
    Slope there;
    for (;; step *= kBacktrack) {
      if (left-- == 0 || !(gradient.dot(step) > options.tolerance)) return;
      next = (at + step).cwiseMax(options.lower).cwiseMin(options.upper);
      there = function(next);
      if (there.value > here.value) break;
    }
    Secant secant{next - at, (here.gradient - there.gradient).array() * is_free};
    if (secant.step.dot(secant.decrease) > 0) secants.push_back(std::move(secant));
    at = std::move(next);
    here = std::move(there);
  }
}

}  // namespace troupe::sweep
