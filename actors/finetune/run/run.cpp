// Connects the stages of a run: base model, data, training, lineage and export.
#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdlib>

#include "actors/data/bridge/python_worker.h"
#include "actors/finetune/config.h"
#include "actors/finetune/model/families.h"
#include "actors/finetune/pipeline_keys.h"
#include "actors/finetune/run/launch_plan.h"
#include "actors/finetune/run/rank_resources.h"
#include "actors/finetune/run/remote_output.h"
#include "actors/finetune/run/reporter.h"
#include "actors/finetune/run/results.h"
#include "actors/finetune/run/run_directory.h"
#include "actors/finetune/run/samples.h"
#include "actors/finetune/run/trained_tokens.h"
#include "actors/support/checked.h"
#include "actors/train/policy/batches.h"
#include "actors/train/report/announce.h"
#include "core/blobs/hash.h"
#include "core/config/home.h"
#include "core/os/process.h"
#include "runtime/device/device_driver.h"
#include "runtime/group/gpu_inventory.h"
#include "troupe/nodes.h"
#include "troupe/version.h"

namespace troupe::finetune {
namespace {

namespace fs = std::filesystem;

using train::divide_up;

ParallelConfig resources_on_cluster(const ParallelConfig& wanted, const detail::Backend& backend) {
  std::vector<NodeCapacity> capacities;
  for (const NodeDescription& node : schedulable_nodes())
    capacities.push_back({node.total.amount("cpu"), node.free.amount("cpu"), node.total.amount("gpu")});
  ParallelConfig chosen = choose_rank_resources(wanted, capacities);
  if (chosen.gpus > 0 && !is_built_with_gpu_support())
    throw_invalid("the ranks would use GPUs, but {}, or set parallel.gpus to 0", why_no_device_driver());
  if (chosen.gpus > 0 && !backend.has_cuda)
    throw_invalid(
        "the ranks would use GPUs, but libtorch {} was built without CUDA; install a build with "
        "CUDA, or set parallel.gpus to 0",
        backend.version);
  return chosen;
}

// A sweep can pause a trial at an earlier step. The learning rate still follows the whole schedule.
std::optional<std::uint64_t> step_to_pause_at() {
  const char* until = std::getenv("TROUPE_UNTIL");
  std::uint64_t step = until == nullptr ? 0 : std::strtoull(until, nullptr, 10);
  return step > 0 ? std::optional(step) : std::nullopt;
}

void set_parallelism(const ParallelConfig& parallel, train::Trainer& trainer) {
  trainer.ranks(parallel.ranks, parallel.max_ranks)
      .cpus(parallel.cpus.value_or(1))
      .gpus(parallel.gpus.value_or(0));
  trainer.zero_stage(parallel.zero).parallel(parallel.layout);
  if (parallel.hybrid_sharding) trainer.hybrid_sharding(*parallel.hybrid_sharding);
  if (parallel.spreads) trainer.spread();
  if (parallel.bucket_size) trainer.bucket_size(*parallel.bucket_size);
}

void set_recovery(const Config& config, train::Trainer& trainer) {
  trainer.keep_checkpoints(config.keep_checkpoints).peer_checkpoint_every(config.peer_checkpoint_every);
  trainer.rollback_on_loss_spike(config.rollback_on_loss_spike).save_frozen_weights(!config.lora);
  if (config.checkpoint_every > 0) trainer.checkpoint_every(config.checkpoint_every);
  if (config.checkpoint_interval) trainer.checkpoint_every(*config.checkpoint_interval);
  if (config.step_timeout) trainer.step_timeout(*config.step_timeout);
  if (config.replace_straggler_after) trainer.replace_straggler_after(*config.replace_straggler_after);
  if (config.stall_alert_after) trainer.stall_alert_after(*config.stall_alert_after);
}

train::Trainer make_trainer(const ExportSource& source, const WeightMap& weights, std::uint64_t steps) {
  const Config& config = source.config;
  const BaseModel& base = source.base;
  const OptimizerConfig& optimizer = config.optimizer;
  train::Trainer trainer;
  set_parallelism(config.parallel, trainer);
  set_recovery(config, trainer);
  trainer.activation_checkpointing(config.activation_checkpointing)
      .require_topology(config.topology.required);
  trainer.prefer_topology(config.topology.preferred, std::chrono::milliseconds(config.topology.wait_ms));
  if (std::optional<train::LocalSgd> sites = config.local_sgd) {
    Json settings = describe_config(config);
    Json version = Json::array({base.version, settings["initialize"], describe_lora(config)});
    for (const Json& value : describe_additions(source))
      if (!value.is_null()) version.push_back(value);
    sites->model_version = version.dump();
    trainer.local_sgd(*sites);
  }
  trainer.batch_size(config.batch_size).gradient_accumulation(config.gradient_accumulation).seed(config.seed);
  trainer.adamw(peak_learning_rate(config), optimizer.weight_decay).betas(optimizer.beta1, optimizer.beta2);
  trainer.epsilon(optimizer.epsilon).clip_grad_norm(optimizer.max_grad_norm);
  if (optimizer.name == train::Settings::Optimizer::sgd)
    trainer.sgd(peak_learning_rate(config), optimizer.momentum, optimizer.weight_decay);
  for (const train::ParameterGroup& group : optimizer.parameter_groups) trainer.parameter_group(group);
  trainer.lr_schedule(
      [config, steps](std::uint64_t step, std::uint64_t) { return learning_rate_at(config, step, steps); });
  trainer.log_every(config.log_every).return_parameters(false);
  if (auto pause = step_to_pause_at(); pause || config.epochs != std::floor(config.epochs)) {
    trainer.steps(std::min(pause.value_or(steps), steps));
  } else {
    trainer.steps(config.steps)
        .epochs(static_cast<std::uint64_t>(config.epochs))
        .drop_last(config.drops_last);
  }
  if (config.precision == Precision::bf16) trainer.mixed_precision(train::MixedPrecision::bf16);
  if (config.precision == Precision::fp16) trainer.mixed_precision(train::MixedPrecision::fp16);
  if (!config.starts_from_random_weights) trainer.initial_weights(weights_path(base.directory));
  trainer.map_initial_weights(weights, "the weights do not match config.json");
  if (config.exports_best) trainer.keep_best_checkpoint("val_loss", train::MetricGoal::minimize);
  if (config.lora)
    return config.lora->adapter.empty() ? trainer.new_parameters({"*.lora_A", "*.lora_B"}) : trainer;
  train::ParameterGroup without_decay{{"*norm.weight"}, 1, 0.0};
  if (base.architecture.qkv_bias || base.architecture.mlp_bias) without_decay.patterns.emplace_back("*.bias");
  return trainer.parameter_group(without_decay);
}

// This is recorded before the training, during which the code may change.
Json describe_stage(const Config& config, const detail::Backend& backend) {
  Json request = {{"directory", fs::absolute(config.code_directory).string()}};
  Json environment = data::PythonWorker::shared().call("describe_environment", request).fields;
  Json stage = {{"settings", describe_config(config)}};
  stage["code"] = {{"program", own_executable()}, {"sha256", checked(hash_of_file("/proc/self/exe"))}};
  if (!environment["git"].is_null()) stage["code"]["git"] = environment["git"];
  stage["device"] = config.parallel.gpus > 0 ? "gpu" : "cpu";
  stage["libraries"] = {{"troupe", version()}, {"libtorch", backend.version}};
  stage["libraries"].update(environment.at("libraries"));
  return stage;
}

Json describe_origin(const Config& config, const BaseModel& base, const Datasets& datasets) {
  Json lineage = {
      {"version", 1}, {"base_model", base.lineage}, {"data", {{"train", datasets.train.lineage}}}};
  if (datasets.validation) lineage["data"]["validation"] = datasets.validation->lineage;
  lineage["run"] = {{"output", config.output}};
  for (auto [name, variable] : {std::pair("job", "TROUPE_JOB"),
                                {"sweep", "TROUPE_SWEEP_NAME"},
                                {"trial", "TROUPE_TRIAL"},
                                {"workflow", "TROUPE_WORKFLOW"},
                                {"workflow_step", "TROUPE_WORKFLOW_STEP"}}) {
    if (const char* value = std::getenv(variable)) lineage["run"][name] = value;
  }
  return lineage;
}

std::int64_t tokens_per_rank(const Config& config, const Dataset& rows) {
  const ParallelConfig& parallel = config.parallel;
  if (!parallel.layout.flexible_context) return 0;
  std::uint32_t ranks = parallel.layout.context_size(parallel.ranks);
  auto longest = static_cast<std::uint64_t>(rows.longest_row);
  std::uint64_t min = divide_up(longest, std::bit_floor(ranks));
  if (parallel.tokens_per_rank == 0)
    return static_cast<std::int64_t>(std::max(min, divide_up(longest * micro_batch_size(config), ranks)));
  if (std::cmp_less(parallel.tokens_per_rank, min))
    throw_invalid(
        "parallel.tokens_per_rank must be at least {}, because the longest row has {} tokens and the "
        "largest group has {} ranks, got {}",
        min, longest, std::bit_floor(ranks), parallel.tokens_per_rank);
  return parallel.tokens_per_rank;
}

detail::ModelSpec make_spec(const Config& config, const Architecture& architecture, const Datasets& datasets,
                            const Samples& samples) {
  return {architecture,
          config.lora,
          config.starts_from_random_weights,
          config.parallel.gpus > 0,
          config.precision,
          datasets.train.rows.name(),
          datasets.validation ? datasets.validation->rows.name() : "",
          micro_batch_size(config),
          decoder_plan_of(config),
          tokens_per_rank(config, datasets.train),
          config.activation_checkpointing,
          samples.plan()};
}

BaseModel open_base_model(Config config, const RunDirectory& directory) {
  config.revision = directory.hub_revision(config);
  BaseModel base = locate_base_model(config);
  if (auto problem = find_layout_problem(base.architecture, config.parallel.layout, decoder_plan_of(config));
      !problem.empty())
    throw_invalid(problem);
  if (!config.starts_from_random_weights)
    map_weights(base.directory, base.architecture);  // It fails before the data is read.
  bool has_vision = false;
  Json settings = read_text_config(base.directory, &has_vision);
  if (has_vision)
    train::announce("only the language model is trained, and the exported model has no layers for images");
  if (settings.value("output_router_logits", Json()) == true && config.router_aux_loss_coef == 0)
    train::announce(
        "warning: the model's output_router_logits adds no load balancing loss here; set "
        "router_aux_loss_coef in the training file");
  base.tokenizer =
      choose_tokenizer(config, base, config.data.pipeline ? config.data.pipeline->tokenize.eos : "");
  return base;
}

void check_datasets(const Datasets& datasets, const Config& config) {
  if (config.exports_best && !datasets.validation)
    throw_invalid(
        "result must be last for a run without validation, got best; set data.validation_files or "
        "data.validation_fraction");
  if (datasets.train.has_masks && datasets.train.stop_tokens.empty())
    train::announce(
        "warning: no answer in the training rows ends with a special token, so the model will not learn to "
        "stop; check data.max_length and the chat template");
}

void announce_start(const Config& config, std::uint64_t steps, std::uint64_t rows, Reporter& reporter) {
  reporter.print(fmt::format(
      "training {} with {} for {} steps on {} rows; ranks: {}, CPUs per rank: {}, GPUs per rank: {}",
      config.model, config.lora ? "LoRA" : "all weights", steps, rows, config.parallel.ranks,
      config.parallel.cpus.value_or(0), config.parallel.gpus.value_or(0)));
  if (config.parallel.layout.divides_model())
    reporter.print(fmt::format("layout: {}; gradient_accumulation: {}",
                               train::describe_layout(config.parallel.layout, config.parallel.ranks),
                               config.gradient_accumulation));
}

void report_progress(train::Trainer& trainer, Reporter& reporter, RunDirectory& directory) {
  trainer.on_step([&](const train::StepMetrics& step) {
    directory.commit();
    reporter.add_step(step);
  });
  trainer.on_progress([&](const train::Progress& progress) { reporter.add_progress(progress); });
  trainer.on_evaluation([&](std::uint64_t step, const train::Metrics& values) {
    if (step == 0) directory.set_base_val_loss(values.at(0).second);
    reporter.add_evaluation(step, values.at(0).second, directory.base_val_loss());
  });
}

std::optional<RemoteOutput> open_remote_output(const Config& config, const std::string& url, bool resumes) {
  if (url.empty()) return std::nullopt;
  RemoteOutput remote(url, config.output);
  if (resumes) remote.restore_metrics();
  if (!resumes && remote.has_model())
    throw_invalid(
        "{} has a trained model, but no checkpoint to resume from; remove the model, or choose another "
        "output",
        url);
  return remote;
}

// If the output is in S3, returns its URL, and replaces it with a local working directory.
std::string take_output_url(Config& config) {
  if (!config.output.starts_with("s3://")) return "";
  std::string url = config.output.substr(0, config.output.find_last_not_of('/') + 1);
  config.output = fs::path(checked(home())) / "runs" / hash_of(url).substr(0, 16);
  return url;
}

Result run_stages(Config config, const detail::Backend& backend) {
  if (auto problem = find_problem(config)) throw_invalid(problem->message);
  const std::string output_url = take_output_url(config);
  config.output = fs::absolute(config.output).lexically_normal();
  RunDirectory directory(config, output_url.empty() ? config.checkpoint_dir : output_url + "/checkpoints");
  std::optional<RemoteOutput> remote = open_remote_output(config, output_url, directory.resumes());
  BaseModel base = open_base_model(config, directory);
  if (config.lora) resolve_targets(*config.lora, base.architecture);
  if (!config.parallel.is_automatic) config.parallel = resources_on_cluster(config.parallel, backend);
  RunTokenizer tokenizer(base.tokenizer);
  Datasets datasets = prepare_datasets(config.data, base, tokenizer, directory.data_history());
  check_datasets(datasets, config);
  auto [architecture, weights] = choose_starting_point(config, base, tokenizer, datasets);
  config = plan_launch(config, architecture, datasets.train);
  config.parallel = resources_on_cluster(config.parallel, backend);
  std::uint64_t rows = datasets.train.rows.rows();
  std::uint64_t steps = count_steps(config, rows);
  std::uint64_t last_step = std::min(step_to_pause_at().value_or(steps), steps);
  Samples samples(datasets, architecture, last_step == steps ? config.samples : 0);
  detail::ModelSpec spec = make_spec(config, architecture, datasets, samples);
  Json stage = describe_stage(config, backend);
  if (remote) stage["settings"]["output"] = output_url;
  std::string first_row = describe_first_row(datasets.train, tokenizer);
  data::PythonWorker::shared().stop();
  ExportSource source{config, base, architecture, samples.plan().stop_tokens,
                      describe_origin(config, base, datasets)};
  directory.begin(source, datasets, stage, last_step);

  Reporter reporter(config, steps, config.writes_tensorboard);
  auto upload = [&] {
    if (!remote) return;
    reporter.print("uploading the results to " + output_url);
    remote->upload();
  };
  if (std::optional<Json> earlier = directory.result_of_step(last_step, config)) {
    Result result = to_result(config, *earlier);
    warn_unless_export_stops(source);
    if (result.val_loss)
      reporter.repeat_evaluation(earlier->value("best_step", result.step), *result.val_loss,
                                 result.base_val_loss);
    upload();
    reporter.print(fmt::format("the run has already finished its {} steps; {}", result.step,
                               describe_results(result, *earlier)));
    return result;
  }
  reporter.print(first_row);
  announce_start(config, steps, rows, reporter);
  train::Trainer trainer = make_trainer(source, weights, steps);
  trainer.checkpoint_dir(directory.checkpoints());
  report_progress(trainer, reporter, directory);
  if (datasets.validation)
    trainer.evaluate_every(config.evaluate_every > 0 ? config.evaluate_every : divide_up(steps, 4))
        .evaluate_at_start();
  train::detail::TokenLists generated;
  if (!samples.plan().prompts.empty())
    trainer.on_samples([&](const train::detail::TokenLists& lists) { generated = lists; });
  train::Result trained = backend.train(trainer, spec);
  Json results = write_results(source, trained, directory.base_val_loss());
  if (!generated.empty()) reporter.print(samples.describe(generated, tokenizer));
  Result result = to_result(config, results);
  upload();
  reporter.print("finished: " + describe_results(result, results));
  return result;
}

}  // namespace

Result detail::run(const Config& config, const Backend& backend) { return run_stages(config, backend); }

Result detail::run_file(const std::string& file, const std::vector<std::string>& overrides, bool overwrite,
                        const Backend& backend) {
  bool has_gpus = std::ranges::any_of(
      schedulable_nodes(), [](const NodeDescription& node) { return node.total.amount("gpu") > 0; });
  Config config = read_config(file, overrides, has_gpus);
  config.overwrite = overwrite;
  return run_stages(config, backend);
}

}  // namespace troupe::finetune
