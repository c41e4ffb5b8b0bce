#include "actors/sweep/state/repeats.h"

#include <algorithm>

namespace troupe::sweep {

Repeats repeats_of(const Plan& plan, const std::vector<TrialState>& trials, std::uint32_t number) {
  std::size_t size = plan.repeats.size();
  std::size_t first = (plan.point_of(number) - 1) * size;
  Repeats out{std::span(trials).subspan(first, std::min(size, trials.size() - first))};
  out.have_ended =
      out.trials.size() == size && std::ranges::all_of(out.trials, has_ended, &TrialState::status);
  auto is_complete = [](const TrialState& trial) { return trial.status == TrialStatus::complete; };
  if (!out.have_ended || !std::ranges::all_of(out.trials, is_complete)) return out;
  auto count = static_cast<double>(size);
  double sum = 0;
  for (const TrialState& trial : out.trials) sum += trial.own_value(plan);
  out.mean = sum / count;
  double squares = 0;
  for (const TrialState& trial : out.trials) squares += std::pow(trial.own_value(plan) - out.mean, 2);
  out.standard_error = std::sqrt(squares / (count - 1) / count);
  return out;
}

}  // namespace troupe::sweep
