// Learning rate schedules. Pure. Steps are counted from 0.
#pragma once

#include <cstdint>

#include "troupe/train.h"

namespace troupe::train {

// Returns the learning rate after the fraction `done` of the steps that follow the warmup.
double decayed_rate(Schedule schedule, double peak, double min, double done);
double rate_at(const Settings& settings, std::uint64_t step, std::uint64_t steps);
// Returns a result of Trainer::lr_schedule(). Throws InvalidArgument if it is negative or not finite.
double checked_rate(double rate, std::uint64_t step);

}  // namespace troupe::train
