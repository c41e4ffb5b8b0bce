#include "actors/finetune/config.h"

#include <fmt/core.h>

#include <array>
#include <cmath>
#include <numbers>

namespace troupe::finetune {
namespace {

class ProblemFinder {
 public:
  void check(bool is_valid, const char* key, const std::string& rule) {
    if (!is_valid && !first) first = {key, fmt::format("{} {}", key, rule)};
  }
  void at_least(const char* key, double value, double min) {
    check(std::isfinite(value) && value >= min, key,
          fmt::format("must be a finite number >= {}, got {}", min, value));
  }
  void positive(const char* key, double value) {
    check(std::isfinite(value) && value > 0, key, fmt::format("must be a finite number > 0, got {}", value));
  }
  void fraction(const char* key, double value) {
    check(value >= 0 && value < 1, key, fmt::format("must be >= 0 and < 1, got {}", value));
  }

  std::optional<ConfigProblem> first;
};

void check_data(const DataConfig& data, ProblemFinder& finder) {
  finder.check(data.files.empty() != data.prepared.empty(), "data",
               "must have either files or prepared, as in {files: [train.jsonl]}");
  finder.at_least("data.max_length", data.max_length, 2);
  finder.at_least("data.max_dropped_fraction", data.max_dropped_fraction, 0);
  finder.fraction("data.validation_fraction", data.validation_fraction.value_or(0));
  finder.check(!data.validation_fraction || data.validation_files.empty(), "data.validation_fraction",
               "cannot be combined with validation_files");
  finder.check(data.field.empty() || data.format == DataFormat::chat || data.format == DataFormat::text,
               "data.field", "requires the format chat or text");
}

template <class Enum>
const char* name_in(Enum value, std::initializer_list<const char*> names) {
  return names.begin()[static_cast<std::size_t>(value)];
}

Json describe_data(const DataConfig& data) {
  if (!data.prepared.empty()) return {{"prepared", data.prepared}};
  Json out = {{"files", data.files},
              {"format", name_in(data.format, {"auto", "chat", "completion", "text"})},
              {"max_length", data.max_length},
              {"packing", name_in(data.packing, {"none", "best_fit", "concatenate"})},
              {"loss", data.loss_on_all_tokens ? "all" : "assistant"}};
  if (!data.field.empty()) out["field"] = data.field;
  if (!data.chat_template.empty()) out["chat_template"] = data.chat_template;
  if (!data.validation_files.empty()) out["validation_files"] = data.validation_files;
  if (data.validation_fraction) out["validation_fraction"] = *data.validation_fraction;
  return out;
}

}  // namespace

std::optional<ConfigProblem> find_problem(const Config& config) {
  ProblemFinder finder;
  finder.check(!config.model.empty(), "model",
               "is required: a name on the Hugging Face Hub, a directory, or a version in the registry");
  check_data(config.data, finder);
  finder.check(!config.output.empty(), "output", "is required, as in \"output: runs/assistant\"");
  finder.check(config.output.find("://") == std::string::npos, "output",
               fmt::format("must be a directory, got \"{}\"", config.output));
  finder.check(config.steps > 0 || config.epochs > 0, "steps", "or epochs is required");
  finder.check(config.steps == 0 || config.epochs == 0, "epochs", "cannot be combined with steps");
  if (config.lora) {
    finder.check(!config.starts_from_random_weights, "lora",
                 "requires pretrained weights, but initialize is random");
    finder.at_least("lora.rank", static_cast<double>(config.lora->rank), 1);
    finder.positive("lora.alpha", config.lora->alpha_or_default());
    finder.fraction("lora.dropout", config.lora->dropout);
  }
  const OptimizerConfig& optimizer = config.optimizer;
  finder.at_least("optimizer.lr", peak_learning_rate(config), 0);
  finder.at_least("optimizer.weight_decay", optimizer.weight_decay, 0);
  finder.at_least("optimizer.max_grad_norm", optimizer.max_grad_norm, 0);
  finder.fraction("optimizer.beta1", optimizer.beta1);
  finder.fraction("optimizer.beta2", optimizer.beta2);
  finder.positive("optimizer.epsilon", optimizer.epsilon);
  finder.at_least("parallel.ranks", config.parallel.ranks, 1);
  finder.positive("parallel.cpus", config.parallel.cpus.value_or(1));
  double gpus = config.parallel.gpus.value_or(0);
  finder.check(gpus >= 0 && gpus <= 1, "parallel.gpus",
               fmt::format("must be from 0 to 1, because it applies to each rank, got {}", gpus));
  finder.at_least("gradient_accumulation", config.gradient_accumulation, 1);
  std::uint64_t parts = std::uint64_t{config.parallel.ranks} * config.gradient_accumulation;
  finder.check(config.batch_size >= parts, "batch_size",
               fmt::format("is the total over all ranks and micro-batches, so it must be at least {}, got {}",
                           parts, config.batch_size));
  finder.at_least("peak_tflops", config.peak_tflops, 0);
  return finder.first;
}

double peak_learning_rate(const Config& config) {
  return config.optimizer.lr.value_or(config.lora ? 2e-4 : 2e-5);
}

double learning_rate_at(const Config& config, std::uint64_t step, std::uint64_t steps) {
  double peak = peak_learning_rate(config);
  std::uint64_t warmup = config.optimizer.warmup_steps;
  if (step < warmup) return peak * static_cast<double>(step) / static_cast<double>(warmup);
  if (config.optimizer.schedule == train::Schedule::constant) return peak;
  if (step >= steps) return 0;
  double done = static_cast<double>(step - warmup) / static_cast<double>(steps - warmup);
  if (config.optimizer.schedule == train::Schedule::linear) return peak * (1 - done);
  return peak * (1 + std::cos(std::numbers::pi * done)) / 2;
}

Json describe_config(const Config& config) {
  Json out = {{"model", config.model},
              {"initialize", config.starts_from_random_weights ? "random" : "pretrained"},
              {"data", describe_data(config.data)},
              {"lora", nullptr}};
  if (const auto& lora = config.lora)
    out["lora"] = {{"rank", lora->rank},
                   {"alpha", lora->alpha_or_default()},
                   {"dropout", lora->dropout},
                   {"targets", lora->targets}};
  const OptimizerConfig& optimizer = config.optimizer;
  out["optimizer"] = {{"lr", peak_learning_rate(config)},
                      {"weight_decay", optimizer.weight_decay},
                      {"warmup_steps", optimizer.warmup_steps},
                      {"schedule", name_in(optimizer.schedule, {"constant", "linear", "cosine"})},
                      {"beta1", optimizer.beta1},
                      {"beta2", optimizer.beta2},
                      {"epsilon", optimizer.epsilon},
                      {"max_grad_norm", optimizer.max_grad_norm}};
  out["batch_size"] = config.batch_size;
  out["gradient_accumulation"] = config.gradient_accumulation;
  out[config.steps > 0 ? "steps" : "epochs"] = config.steps + config.epochs;
  out["seed"] = config.seed;
  out["precision"] = name_in(config.precision, {"f32", "bf16"});
  out["activation_checkpointing"] = config.activation_checkpointing;
  out["parallel"] = {{"ranks", config.parallel.ranks}, {"zero", config.parallel.zero}};
  return out;
}

}  // namespace troupe::finetune
