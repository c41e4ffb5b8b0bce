#include "actors/sweep/state/repeats.h"

#include <algorithm>

namespace troupe::sweep {

Repeats repeats_of(const Plan& plan, const std::vector<TrialState>& trials, std::uint32_t number) {
  std::size_t size = plan.repeats.size();
  std::size_t first = (plan.point_of(number) - 1) * size;
  Repeats out{std::span(trials).subspan(first, std::min(size, trials.size() - first))};
  out.have_ended =
      out.trials.size() == size && std::ranges::all_of(out.trials, has_ended, &TrialState::status);
  auto with_status = [&](TrialStatus status) {
    return static_cast<std::size_t>(std::ranges::count(out.trials, status, &TrialState::status));
  };
  std::size_t stopped = with_status(TrialStatus::stopped);
  out.is_outvoted = plan.stopping.kind != Stopping::Kind::none && 2 * stopped > size;
  if (stopped + with_status(TrialStatus::complete) < size) return out;
  auto count = static_cast<double>(size);
  double sum = 0;
  for (const TrialState& trial : out.trials) sum += trial.own_value(plan);
  out.estimate = sum / count;
  if (stopped > 0) return out;
  out.mean = out.estimate;
  double squares = 0;
  for (const TrialState& trial : out.trials) squares += std::pow(trial.own_value(plan) - out.mean, 2);
  out.standard_error = std::sqrt(squares / (count - 1) / count);
  return out;
}

}  // namespace troupe::sweep
