// Reads, checks and describes the settings of a run. Any thread. Errors: InvalidArgument and NotFound.
#pragma once

#include <optional>
#include <string>

#include "actors/finetune/io/files.h"
#include "troupe/finetune.h"

namespace troupe::finetune {

struct ConfigProblem {
  std::string key;  // As in the training file, such as "optimizer.lr".
  std::string message;
};

// Like read_config(), but of `data`, only max_length counts, and `output` and the length are optional.
Config read_config_for_planning(const std::string& file, const std::vector<std::string>& overrides,
                                bool has_gpus);
// The same for the result of describe_config(). `file` is for messages.
Config read_recorded_settings(const Json& settings, const std::string& file);

std::optional<ConfigProblem> find_problem(const Config& config);

// Checks the targets, and replaces them with the complete list in the order of the layers.
void resolve_targets(LoraConfig& lora, const Architecture& decoder);
DecoderPlan decoder_plan_of(const Config& config);
// Returns the rows of the largest micro-batch. With a flexible context, this is a limit on its tokens.
std::uint32_t micro_batch_size(const Config& config);

// Returns the directory of the adapter from which the run starts, or an empty string.
inline std::string initial_adapter(const Config& config) { return config.lora ? config.lora->adapter : ""; }
inline bool writes_whole_model(const Config& config) { return !config.lora || config.lora->merges; }

double peak_learning_rate(const Config& config);
// Returns the steps of the whole training on this number of rows.
std::uint64_t count_steps(const Config& config, std::uint64_t rows);
// Returns the learning rate after `step` of `steps` completed steps.
double learning_rate_at(const Config& config, std::uint64_t step, std::uint64_t steps);
const char* name_of(Precision precision);

// Returns the settings under the keys of the training file. The rarer ones appear only if they are set.
Json describe_config(const Config& config);
// Returns the shape of the adapters, which a resume must not change. It is null without LoRA.
Json describe_lora(const Config& config);
Json describe_parallel(const ParallelConfig& parallel);  // It leaves out the dimensions of size 1.

}  // namespace troupe::finetune
