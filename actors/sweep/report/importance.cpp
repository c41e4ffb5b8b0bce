#include <algorithm>
#include <cmath>

#include "actors/sweep/report/report.h"

namespace troupe::sweep {

std::vector<double> importance(const Plan& plan, const SweepState& state) {
  constexpr std::size_t kFewest = 10, kMaxParts = 8;
  std::vector<const TrialState*> trials;
  for (const TrialState& trial : state.trials())
    if (!std::isnan(trial.value)) trials.push_back(&trial);
  if (trials.size() < kFewest) return {};
  std::sort(trials.begin(), trials.end(), [&](const TrialState* a, const TrialState* b) {
    return plan.metric.loss(a->value) < plan.metric.loss(b->value);
  });
  auto n = static_cast<double>(trials.size());
  double middle = (n - 1) / 2, all = (n * n - 1) / 12;  // The mean and variance of the ranks 0 … n-1.
  std::vector<double> out;
  auto dimensions = plan.space.dimensions();
  for (std::size_t d = 0; d < dimensions.size(); ++d) {
    std::size_t max = std::clamp<std::size_t>(trials.size() / 5, 2, kMaxParts);
    std::size_t parts = dimensions[d].choices == 0 ? max : std::min<std::size_t>(dimensions[d].choices, 64);
    std::vector<double> sums(parts), counts(parts);
    for (std::size_t rank = 0; rank < trials.size(); ++rank) {
      auto part =
          std::min(static_cast<std::size_t>(trials[rank]->at[d] * static_cast<double>(parts)), parts - 1);
      sums[part] += static_cast<double>(rank) - middle;
      counts[part] += 1;
    }
    double between = 0, used = 0;
    for (std::size_t part = 0; part < parts; ++part) {
      if (counts[part] == 0) continue;
      between += sums[part] * sums[part] / counts[part];
      used += 1;
    }
    // Subtracts the variance that this number of groups would explain by chance.
    double share = between / (n * all), chance = (used - 1) / (n - 1);
    out.push_back(chance < 1 ? std::clamp((share - chance) / (1 - chance), 0.0, 1.0) : 0);
  }
  return out;
}

}  // namespace troupe::sweep
