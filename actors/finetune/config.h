// Reads, checks and describes the settings of a run. Any thread. Errors: InvalidArgument and NotFound.
#pragma once

#include <optional>
#include <string>

#include "actors/finetune/further_settings.h"
#include "actors/finetune/io/files.h"
#include "troupe/finetune.h"

namespace troupe::finetune {

struct ConfigProblem {
  std::string key;  // As in the training file, such as "optimizer.lr".
  std::string message;
};

struct WholeFile {
  Config config;
  RunOptions options;
  FurtherSettings further;
};

// Like read_training_file(), but it accepts all keys.
WholeFile read_whole_file(const std::string& file, const std::vector<std::string>& overrides = {},
                          bool has_gpus = false);
// Like read_config(), but of `data`, only max_length counts, and `output` and the length are optional.
Config read_config_for_planning(const std::string& file, const std::vector<std::string>& overrides,
                                bool has_gpus);
// The same for the result of describe_config(). `file` is for messages.
Config read_recorded_settings(const Json& settings, const std::string& file);

std::optional<ConfigProblem> find_problem(const Config& config, const RunOptions& options = {});

// Checks the targets, and replaces them with the complete list in the order of the layers.
void resolve_targets(LoraConfig& lora, const DecoderConfig& decoder);
DecoderPlan decoder_plan_of(const Config& config);
// Returns the rows of the largest micro-batch. With a flexible context, this is a limit on its tokens.
std::uint32_t micro_batch_size(const Config& config);

double peak_learning_rate(const Config& config);
// Returns the steps of the whole training on this number of rows.
std::uint64_t count_steps(const Config& config, const FurtherSettings& further, std::uint64_t rows);
// Returns the learning rate after `step` of `steps` completed steps.
double learning_rate_at(const Config& config, const FurtherSettings& further, std::uint64_t step,
                        std::uint64_t steps);
const char* name_of(Precision precision);

// Returns the settings with their defaults, under the keys of the training file.
Json describe_config(const Config& config);
Json describe_options(const RunOptions& options);  // It has only the keys that differ from their defaults.
Json describe_parallel(const ParallelConfig& parallel);  // It leaves out the dimensions of size 1.

}  // namespace troupe::finetune
