#include "actors/train/policy/invariants.h"

#include <fmt/core.h>

#include <algorithm>

#include "troupe/text.h"

namespace troupe::train {

std::string describe_overdue_checkpoint(const Settings& settings, const CheckpointAge& checkpoint) {
  constexpr std::int64_t kMissedIntervals = 3, kWriteAllowance = 60'000;
  std::uint64_t unsaved = checkpoint.step - std::min(checkpoint.step, checkpoint.saved_step);
  if (settings.folder.empty() || unsaved < kMissedIntervals) return {};
  bool is_timed = settings.checkpoint_every_ms || !settings.checkpoint_every_steps;
  bool is_late_in_time =
      is_timed && (checkpoint.age - kWriteAllowance) / kMissedIntervals > checkpoint.interval;
  bool is_late_in_steps =
      settings.checkpoint_every_steps && unsaved / kMissedIntervals >= *settings.checkpoint_every_steps;
  if (!is_late_in_time && !is_late_in_steps) return {};
  return fmt::format("a checkpoint in {} is overdue: no step after step {} has been saved", settings.folder,
                     checkpoint.saved_step);
}

std::string describe_stall(std::int64_t limit, std::uint64_t step, std::int64_t age, std::int64_t step_time) {
  constexpr std::int64_t kMissedSteps = 5;
  limit = limit == 0 ? INT64_MAX : std::max(limit, kMissedSteps * step_time);
  if (age < limit) return {};
  return fmt::format(
      "training has made no progress after step {} for more than {}; `troupe stack` shows where a rank is",
      step, text::format_limit(std::chrono::milliseconds(limit)));
}

}  // namespace troupe::train
