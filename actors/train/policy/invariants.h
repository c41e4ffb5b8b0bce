// Decides whether a training is late with its checkpoints or its steps. Pure. Times are in milliseconds.
#pragma once

#include <cstdint>
#include <string>

#include "troupe/train.h"

namespace troupe::train {

struct CheckpointAge {
  std::uint64_t saved_step = 0, step = 0;
  std::int64_t age = 0, interval = 0;
};

// These return the text of the alert, or an empty string.
std::string describe_overdue_checkpoint(const Settings& settings, const CheckpointAge& checkpoint);
std::string describe_stall(std::int64_t limit, std::uint64_t step, std::int64_t age, std::int64_t step_time);

}  // namespace troupe::train
