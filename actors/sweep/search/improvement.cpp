#include "actors/sweep/search/improvement.h"

#include <algorithm>
#include <cmath>
#include <numbers>

namespace troupe::sweep {
namespace {

constexpr double kFarTail = -25;  // Below this many deviations, a series replaces terms that would underflow.
constexpr std::size_t kMaxBoxes = 200;

double log_normal_density(double z) { return -0.5 * z * z - 0.5 * std::log(2 * std::numbers::pi); }
double normal_probability(double z) { return 0.5 * std::erfc(-z / std::numbers::sqrt2); }

// Returns the logarithm of the expected amount by which the value is below the limit.
double log_shortfall(const GaussianProcess::Estimate& estimate, double limit) {
  if (limit == -HUGE_VAL) return limit;
  double z = (limit - estimate.mean) / estimate.deviation;
  if (z < kFarTail) return log_normal_density(z) + std::log(estimate.deviation / (z * z + 3));
  return std::log(estimate.deviation * (std::exp(log_normal_density(z)) + z * normal_probability(z)));
}

}  // namespace

double log_probability_of_positive(const GaussianProcess::Estimate& estimate) {
  double z = estimate.mean / estimate.deviation;
  return z < kFarTail ? log_normal_density(z) - std::log(-z - 1 / z) : std::log(normal_probability(z));
}

// The reference point of the hypervolume is a tenth of the range beyond the worst results.
Improvement::Improvement(std::vector<std::vector<double>> results) {
  std::size_t objectives = results.front().size();
  Box all{std::vector<double>(objectives, -HUGE_VAL), {}};
  for (std::size_t i = 0; i < objectives; ++i) {
    auto [best, worst] = std::ranges::minmax_element(results, {}, [&](const auto& one) { return one[i]; });
    all.upper.push_back((*worst)[i] + std::max(0.1 * ((*worst)[i] - (*best)[i]), 1e-9));
  }
  boxes_ = {std::move(all)};
  // In this order, no result dominates an earlier one. A large front in many objectives is used only in part.
  std::ranges::sort(results);
  for (const std::vector<double>& result : results)
    if (boxes_.size() < kMaxBoxes) remove_dominated(result);
}

void Improvement::remove_dominated(const std::vector<double>& result) {
  std::vector<Box> remaining;
  for (Box& box : boxes_) {
    if (!std::ranges::equal(result, box.upper, std::less<>())) {
      remaining.push_back(std::move(box));
      continue;
    }
    for (std::size_t i = 0; i < result.size(); ++i) {
      if (result[i] <= box.lower[i]) continue;
      remaining.emplace_back(box).upper[i] = result[i];
      box.lower[i] = result[i];
    }
  }
  boxes_ = std::move(remaining);
}

double Improvement::log_expected(const std::vector<GaussianProcess::Estimate>& estimates) const {
  double total = -HUGE_VAL;
  for (const Box& box : boxes_) {
    double volume = 0;
    for (std::size_t i = 0; i < estimates.size(); ++i) {
      double upper = log_shortfall(estimates[i], box.upper[i]);
      volume += upper + std::log1p(-std::exp(log_shortfall(estimates[i], box.lower[i]) - upper));
    }
    if (!std::isfinite(volume)) continue;  // The box is thinner than the rounding errors.
    total = std::max(total, volume) + std::log1p(std::exp(-std::abs(total - volume)));
  }
  return total;
}

}  // namespace troupe::sweep
