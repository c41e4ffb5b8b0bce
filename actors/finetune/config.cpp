#include "actors/finetune/config.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>

#include "actors/finetune/pipeline_keys.h"
#include "actors/support/checked.h"
#include "actors/train/policy/schedule.h"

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
  void up_to(const char* key, double value, double max) {
    check(value >= 0 && value <= max, key, fmt::format("must be from 0 to {}, got {}", max, value));
  }
  void location(const char* key, const std::string& value) {
    check(value.starts_with("s3://") || value.find("://") == std::string::npos, key,
          fmt::format("must be a path or s3://BUCKET/PREFIX, got \"{}\"", value));
  }

  std::optional<ConfigProblem> first;
};

void check_data(const DataConfig& data, ProblemFinder& finder) {
  finder.check(data.files.empty() != data.prepared.empty(), "data",
               "must have either files or prepared, or a mix, as in {files: [train.jsonl]}");
  finder.at_least("data.max_length", data.max_length, 2);
  finder.at_least("data.max_dropped_fraction", data.max_dropped_fraction, 0);
  finder.fraction("data.validation_fraction", data.validation_fraction.value_or(0));
  finder.check(!data.validation_fraction || data.validation_files.empty(), "data.validation_fraction",
               "cannot be combined with validation_files");
  finder.check(data.field.empty() || data.format == DataFormat::chat || data.format == DataFormat::text,
               "data.field", "requires the format chat or text");
}

void check_layout(const Config& config, ProblemFinder& finder) {
  const ParallelConfig& parallel = config.parallel;
  const train::ParallelLayout& layout = parallel.layout;
  finder.at_least("parallel.ranks", parallel.ranks, 1);
  std::string problem = train::find_layout_problem(layout, parallel.ranks);
  finder.check(problem.empty(), "parallel", "is impossible: " + problem);
  if (!problem.empty()) return;
  finder.check(parallel.tokens_per_rank == 0 || layout.flexible_context, "parallel.tokens_per_rank",
               "requires \"context: flexible\"");
  finder.check(
      parallel.attention == ContextAttention::ulysses || layout.context > 1 || layout.flexible_context,
      "parallel.attention", "requires a context above 1, or \"context: flexible\"");
  std::uint64_t parts = std::uint64_t{layout.data_size(parallel.ranks)} * config.gradient_accumulation;
  finder.check(config.batch_size >= parts, "batch_size",
               fmt::format("is the total over all ranks and micro-batches, so it must be at least {}, got {}",
                           parts, config.batch_size));
}

void check_elasticity_and_sharding(const Config& config, ProblemFinder& finder) {
  const ParallelConfig& parallel = config.parallel;
  bool is_plain = !parallel.is_automatic && !parallel.layout.divides_model();
  const char* only_plain = "cannot be combined with auto, tensor, pipeline, context or expert";
  if (parallel.hybrid_sharding) {
    finder.check(is_plain, "parallel.hybrid_sharding", only_plain);
    finder.check(parallel.zero > 0, "parallel.hybrid_sharding", "requires zero from 1 to 3, got 0");
  }
  if (parallel.max_ranks == 0) return;
  const char* key = "parallel.max_ranks";
  finder.check(is_plain, key, only_plain);
  finder.check(config.topology.required.empty(), key, "cannot be combined with require_topology");
  finder.check(parallel.max_ranks >= parallel.ranks, key,
               fmt::format("must be at least ranks ({}), got {}", parallel.ranks, parallel.max_ranks));
  std::uint32_t rows = config.batch_size / std::max(config.gradient_accumulation, 1U);
  finder.check(parallel.max_ranks <= rows, key,
               fmt::format("must be at most batch_size / gradient_accumulation ({}), got {}", rows,
                           parallel.max_ranks));
}

bool uses_sgd(const OptimizerConfig& optimizer) { return optimizer.name == train::Settings::Optimizer::sgd; }

void check_optimizer(const Config& config, ProblemFinder& finder) {
  const OptimizerConfig& optimizer = config.optimizer;
  finder.at_least("optimizer.lr", peak_learning_rate(config), 0);
  finder.at_least("optimizer.weight_decay", optimizer.weight_decay, 0);
  finder.at_least("optimizer.max_grad_norm", optimizer.max_grad_norm, 0);
  finder.fraction("optimizer.beta1", optimizer.beta1);
  finder.fraction("optimizer.beta2", optimizer.beta2);
  finder.positive("optimizer.epsilon", optimizer.epsilon);
  const OptimizerConfig usual;
  bool has_usual_adamw =
      optimizer.beta1 == usual.beta1 && optimizer.beta2 == usual.beta2 && optimizer.epsilon == usual.epsilon;
  finder.check(!uses_sgd(optimizer) || has_usual_adamw, "optimizer.name",
               "must be adamw for beta1, beta2 and epsilon, got sgd");
  finder.up_to("optimizer.momentum", optimizer.momentum, 1);
  finder.up_to("optimizer.warmup_ratio", optimizer.warmup_ratio, 1);
  finder.check(optimizer.warmup_ratio == 0 || optimizer.warmup_steps == 0, "optimizer.warmup_ratio",
               "cannot be combined with warmup_steps");
  finder.up_to("optimizer.min_lr", optimizer.min_lr, peak_learning_rate(config));
  finder.check(optimizer.min_lr == 0 || optimizer.schedule != train::Schedule::constant, "optimizer.min_lr",
               "requires the schedule linear or cosine, got constant");
}

template <class Enum>
const char* name_in(Enum value, std::initializer_list<const char*> names) {
  return names.begin()[static_cast<std::size_t>(value)];
}

// It rounds up, as transformers does.
std::uint64_t share_of_steps(double share, std::uint64_t steps) {
  return static_cast<std::uint64_t>(std::ceil(share * static_cast<double>(steps)));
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
  if (data.pipeline) out.merge_patch(data.pipeline->written);
  return out;
}

Json describe_optimizer(const Config& config) {
  const OptimizerConfig& optimizer = config.optimizer;
  Json out = {{"lr", peak_learning_rate(config)},
              {"weight_decay", optimizer.weight_decay},
              {"warmup_steps", optimizer.warmup_steps},
              {"schedule", name_in(optimizer.schedule, {"constant", "linear", "cosine"})},
              {"beta1", optimizer.beta1},
              {"beta2", optimizer.beta2},
              {"epsilon", optimizer.epsilon},
              {"max_grad_norm", optimizer.max_grad_norm}};
  if (optimizer.scale_lr_from_batch > 0) out["scale_lr_from_batch"] = optimizer.scale_lr_from_batch;
  if (uses_sgd(optimizer)) out["name"] = "sgd";
  if (uses_sgd(optimizer)) out["momentum"] = optimizer.momentum;
  if (optimizer.warmup_ratio > 0) out["warmup_ratio"] = optimizer.warmup_ratio;
  if (optimizer.min_lr > 0) out["min_lr"] = optimizer.min_lr;
  for (const train::ParameterGroup& group : optimizer.parameter_groups) {
    Json entry = {{"patterns", group.patterns}, {"lr_scale", group.lr_scale}};
    if (group.weight_decay) entry["weight_decay"] = *group.weight_decay;
    out["parameter_groups"].push_back(entry);
  }
  return out;
}

void describe_tokens_and_results(const Config& config, Json& out) {
  if (!config.add_tokens.empty()) out["add_tokens"] = config.add_tokens;
  if (const auto& lora = config.lora) {
    if (!lora->train_tokens.empty()) out["lora"]["train_tokens"] = lora->train_tokens;
    if (lora->trains_untrained_tokens) out["lora"]["train_tokens"] = "auto";
    if (!lora->adapter.empty()) out["lora"]["adapter"] = lora->adapter;
    if (!lora->merges) out["lora"]["merge"] = false;
  }
  if (config.exports_best) out["result"] = "best";
  if (config.samples != Config().samples) out["samples"] = config.samples;
}

void describe_trainer_options(const Config& config, Json& out) {
  if (!config.checkpoint_dir.empty()) out["checkpoint_dir"] = config.checkpoint_dir;
  if (config.drops_last) out["drop_last"] = true;
  if (!config.writes_tensorboard) out["tensorboard"] = false;
  if (config.rollback_on_loss_spike > 0) out["rollback_on_loss_spike"] = config.rollback_on_loss_spike;
  if (config.log_every > 0) out["log_every"] = config.log_every;
  for (auto [name, time] : {std::pair("checkpoint_every", config.checkpoint_interval),
                            {"step_timeout", config.step_timeout},
                            {"replace_straggler_after", config.replace_straggler_after},
                            {"stall_alert_after", config.stall_alert_after}}) {
    if (time) out[name] = fmt::format("{}s", std::chrono::duration<double>(*time).count());
  }
}

}  // namespace

std::optional<ConfigProblem> find_problem(const Config& config) {
  ProblemFinder finder;
  finder.check(!config.model.empty(), "model",
               "is required: a name on the Hugging Face Hub, a directory, or a version in the registry");
  check_data(config.data, finder);
  finder.check(!config.output.empty(), "output", "is required, as in \"output: runs/assistant\"");
  finder.location("output", config.output);
  finder.location("checkpoint_dir", config.checkpoint_dir);
  finder.check(config.checkpoint_dir.empty() || !config.output.starts_with("s3://"), "checkpoint_dir",
               "cannot be combined with an output in S3, which has the checkpoints");
  finder.at_least("epochs", config.epochs, 0);
  finder.check(config.steps > 0 || config.epochs > 0, "steps", "or epochs is required");
  finder.check(config.steps == 0 || config.epochs == 0, "epochs", "cannot be combined with steps");
  finder.check(!config.drops_last || config.epochs > 0, "drop_last",
               "requires epochs, because all batches are full with steps");
  if (config.lora) {
    finder.check(!config.starts_from_random_weights, "lora",
                 "requires pretrained weights, but initialize is random");
    finder.at_least("lora.rank", static_cast<double>(config.lora->rank), 1);
    finder.positive("lora.alpha", config.lora->alpha_or_default());
    finder.fraction("lora.dropout", config.lora->dropout);
  }
  check_optimizer(config, finder);
  finder.positive("parallel.cpus", config.parallel.cpus.value_or(1));
  double gpus = config.parallel.gpus.value_or(0);
  finder.check(gpus >= 0 && gpus <= 1, "parallel.gpus",
               fmt::format("must be from 0 to 1, because it applies to each rank, got {}", gpus));
  finder.at_least("gradient_accumulation", config.gradient_accumulation, 1);
  if (!config.parallel.is_automatic) check_layout(config, finder);
  check_elasticity_and_sharding(config, finder);
  finder.at_least("router_aux_loss_coef", config.router_aux_loss_coef, 0);
  if (const auto& local_sgd = config.local_sgd) {
    finder.check(!local_sgd->exchange_dir.empty(), "local_sgd.exchange_dir", "is required");
    finder.check(local_sgd->site < local_sgd->sites, "local_sgd.site",
                 fmt::format("must be below sites ({}), got {}", local_sgd->sites, local_sgd->site));
    finder.check(config.steps > 0, "local_sgd",
                 "requires steps instead of epochs, so that all sites end together");
  }
  finder.at_least("peak_tflops", config.peak_tflops, 0);
  return finder.first;
}

void resolve_targets(LoraConfig& lora, const Architecture& decoder) {
  std::vector<std::string> known = lora_targets(decoder);
  if (lora.targets == std::vector<std::string>{"all-linear"}) lora.targets.clear();
  for (const std::string& target : lora.targets) {
    if (std::ranges::count(known, target) == 0)
      throw_invalid(
          fmt::format("lora.targets must be among {} for a {} model, got \"{}\"{}", fmt::join(known, ", "),
                      decoder.model_type, target,
                      decoder.experts > 0 ? "; to adapt the experts, see examples/finetune/qlora.py" : ""));
  }
  if (!lora.targets.empty())
    std::erase_if(known,
                  [&](const std::string& name) { return std::ranges::count(lora.targets, name) == 0; });
  lora.targets = known;
}

DecoderPlan decoder_plan_of(const Config& config) {
  return {config.parallel.attention, config.parallel.layers_per_stage, config.router_aux_loss_coef};
}

std::uint32_t micro_batch_size(const Config& config) {
  std::uint64_t parts =
      std::uint64_t{config.parallel.layout.data_size(config.parallel.ranks)} * config.gradient_accumulation;
  return static_cast<std::uint32_t>((config.batch_size + parts - 1) / parts);
}

Json describe_parallel(const ParallelConfig& parallel) {
  Json out = {{"ranks", parallel.ranks}, {"zero", parallel.zero}};
  const train::ParallelLayout& layout = parallel.layout;
  for (auto [name, size] : {std::pair("tensor", layout.tensor),
                            {"pipeline", layout.pipeline},
                            {"stages_per_rank", layout.stages_per_rank},
                            {"context", layout.context},
                            {"expert", layout.expert}}) {
    if (size > 1) out[name] = size;
  }
  if (layout.flexible_context) out["context"] = "flexible";
  if (parallel.attention == ContextAttention::ring) out["attention"] = "ring";
  if (!parallel.layers_per_stage.empty()) out["layers_per_stage"] = parallel.layers_per_stage;
  if (parallel.tokens_per_rank > 0) out["tokens_per_rank"] = parallel.tokens_per_rank;
  if (parallel.max_ranks > 0) out["max_ranks"] = parallel.max_ranks;
  if (const auto& size = parallel.hybrid_sharding)
    out["hybrid_sharding"] = *size == 0 ? Json("node") : Json(*size);
  if (parallel.spreads) out["spread"] = true;
  if (parallel.bucket_size) out["bucket_size"] = fmt::format("{}B", *parallel.bucket_size);
  return out;
}

double peak_learning_rate(const Config& config) {
  return config.optimizer.lr.value_or(config.lora ? 2e-4 : 2e-5);
}

std::uint64_t count_steps(const Config& config, std::uint64_t rows) {
  if (config.steps > 0) return config.steps;
  if (config.drops_last && rows < config.batch_size)
    throw_invalid("batch_size must be at most the {} rows with drop_last, got {}", rows, config.batch_size);
  std::uint64_t per_epoch = (rows + (config.drops_last ? 0 : config.batch_size - 1)) / config.batch_size;
  return share_of_steps(config.epochs, per_epoch);
}

const char* name_of(Precision precision) { return name_in(precision, {"f32", "bf16", "fp16"}); }

double learning_rate_at(const Config& config, std::uint64_t step, std::uint64_t steps) {
  const OptimizerConfig& optimizer = config.optimizer;
  double peak = peak_learning_rate(config);
  if (optimizer.scale_lr_from_batch > 0)
    peak *= config.batch_size / static_cast<double>(optimizer.scale_lr_from_batch);
  std::uint64_t warmup = optimizer.warmup_steps + share_of_steps(optimizer.warmup_ratio, steps);
  if (step < warmup) return peak * static_cast<double>(step) / static_cast<double>(warmup);
  double done = step >= steps ? 1 : static_cast<double>(step - warmup) / static_cast<double>(steps - warmup);
  return train::decayed_rate(optimizer.schedule, peak, optimizer.min_lr, done);
}

Json describe_config(const Config& config) {
  Json out = {{"model", config.model},
              {"initialize", config.starts_from_random_weights ? "random" : "pretrained"},
              {"data", describe_data(config.data)},
              {"lora", describe_lora(config)},
              {"optimizer", describe_optimizer(config)}};
  out["batch_size"] = config.batch_size;
  out["gradient_accumulation"] = config.gradient_accumulation;
  if (config.steps > 0) out["steps"] = config.steps;
  if (config.steps == 0) out["epochs"] = config.epochs;
  out["seed"] = config.seed;
  out["precision"] = name_of(config.precision);
  out["activation_checkpointing"] = config.activation_checkpointing;
  out["parallel"] = describe_parallel(config.parallel);
  if (config.router_aux_loss_coef > 0) out["router_aux_loss_coef"] = config.router_aux_loss_coef;
  if (const auto& local_sgd = config.local_sgd)
    out["local_sgd"] = {{"site", local_sgd->site}, {"sites", local_sgd->sites}, {"every", local_sgd->every}};
  describe_tokens_and_results(config, out);
  describe_trainer_options(config, out);
  return out;
}

Json describe_lora(const Config& config) {
  if (!config.lora) return nullptr;
  const LoraConfig& lora = *config.lora;
  return {{"rank", lora.rank},
          {"alpha", lora.alpha_or_default()},
          {"dropout", lora.dropout},
          {"targets", lora.targets}};
}

}  // namespace troupe::finetune
