#include "actors/sweep/search/warps.h"

#include <algorithm>

namespace troupe::sweep {
namespace {

// Maps the best loss to 0 and a typical one to 1. The first trials define what is typical, because later ones
// crowd around the best. Outliers are clipped.
Eigen::ArrayXd scaled_losses(const std::vector<double>& losses) {
  constexpr Eigen::Index kFirstTrials = 11;
  constexpr double kOutlier = 100;
  // Halving keeps the differences finite.
  Eigen::ArrayXd above = Eigen::Map<const Eigen::ArrayXd>(losses.data(), std::ssize(losses)) / 2;
  above -= above.minCoeff();
  Eigen::ArrayXd first = above.head(std::min(above.size(), kFirstTrials));
  std::sort(first.begin(), first.end());
  double typical = first((first.size() - 1) / 2);
  if (typical == 0) typical = above.maxCoeff();
  if (typical == 0) return above;
  return (above / typical).min(kOutlier);
}

}  // namespace

std::vector<Warped> warps_of(const std::vector<double>& losses) {
  Eigen::ArrayXd scaled = scaled_losses(losses);
  std::vector<Warped> warps = {{scaled}};
  double worst = std::max(scaled.maxCoeff(), 1.0);
  for (double offset : {0.03, 0.1, 0.3, 1.0, 3.0}) {
    Eigen::ArrayXd from_best = (scaled + offset).log();
    Eigen::ArrayXd from_worst = (worst - scaled + offset * worst).log();
    warps.push_back({from_best, -from_best.sum()});
    warps.push_back({-from_worst, -from_worst.sum()});
  }
  return warps;
}

}  // namespace troupe::sweep
