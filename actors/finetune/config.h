// Checks and describes the settings of a run. All functions are pure.
#pragma once

#include <optional>
#include <string>

#include "actors/finetune/files.h"
#include "troupe/finetune.h"

namespace troupe::finetune {

struct ConfigProblem {
  std::string key;  // As in the training file, such as "optimizer.lr".
  std::string message;
};

std::optional<ConfigProblem> find_problem(const Config& config);

double peak_learning_rate(const Config& config);
// Returns the learning rate after `step` of `steps` completed steps.
double learning_rate_at(const Config& config, std::uint64_t step, std::uint64_t steps);

// Returns the settings with their defaults, under the keys of the training file.
Json describe_config(const Config& config);

}  // namespace troupe::finetune
