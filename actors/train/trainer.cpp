// <troupe/train.h>: validates the settings.
#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdio>
#include <filesystem>

#include "actors/support/checked.h"
#include "actors/train/driver/run.h"
#include "actors/train/parameter_server/server_run.h"
#include "actors/train/policy/batches.h"
#include "troupe/train.h"

namespace troupe::train {
namespace {

constexpr std::uint32_t kMaxRanks = 65'536;  // Up to here, the control values sum exactly in f32.
constexpr std::int64_t kMaxStepTimeoutMs = std::int64_t{365} * 24 * 3600 * 1000;

[[noreturn]] void refuse(const std::string& why) { throw_invalid("training: " + why); }

void check_non_negative(const char* name, double value) {
  if (!std::isfinite(value) || value < 0)
    refuse(fmt::format("{} must be finite and >= 0, got {}", name, value));
}

void check_optimizer(const Settings& all) {
  check_non_negative("learning rate", all.rate);
  check_non_negative("momentum", all.momentum);
  check_non_negative("weight decay", all.decay);
  check_non_negative("clip_grad_norm()", all.clip);
  check_non_negative("min_lr()", all.min_lr);
  if (all.min_lr > all.rate)
    refuse(fmt::format("min_lr() must be at most the learning rate ({}), got {}", all.rate, all.min_lr));
  if (all.min_lr > 0 && all.schedule == Schedule::constant)
    refuse(
        fmt::format("min_lr({}) requires schedule() with Schedule::linear or Schedule::cosine", all.min_lr));
  for (double beta : {all.beta1, all.beta2}) {
    if (std::isnan(beta) || beta < 0 || beta >= 1)
      refuse(fmt::format("betas() must be >= 0 and < 1, got {}", beta));
  }
  if (!std::isfinite(all.epsilon) || static_cast<float>(all.epsilon) <= 0)
    refuse(fmt::format("epsilon() must be finite and > 0, got {}", all.epsilon));
  for (const ParameterGroup& group : all.parameter_groups) {
    if (group.patterns.empty()) refuse("parameter_group() requires at least one pattern, got none");
    check_non_negative("lr_scale of parameter_group()", group.lr_scale);
    check_non_negative("weight_decay of parameter_group()", group.weight_decay.value_or(0));
  }
}

void check_engine_options(const Settings& all) {
  if (all.zero_stage > 3) refuse(fmt::format("zero_stage() must be from 0 to 3, got {}", all.zero_stage));
  if (all.shard_group_size && all.zero_stage == 0)
    refuse("hybrid_sharding() requires zero_stage() from 1 to 3, got 0");
  if (std::uint32_t size = all.shard_group_size.value_or(0); size > 0 && all.ranks % size != 0)
    refuse(fmt::format("the group size of hybrid_sharding() must divide the number of ranks ({}), got {}",
                       all.ranks, size));
  if (all.bucket_bytes == 0) refuse("bucket_size() must be >= 1, got 0");
  if (all.drop_last && all.epochs == 0)
    refuse("drop_last() requires epochs(), because all batches are full with steps()");
  if (all.uses_torch_engine) return;
  for (auto [name, is_set] : {std::pair("zero_stage()", all.zero_stage > 0),
                              {"mixed_precision()", all.mixed_precision != MixedPrecision::unchanged},
                              {"activation_checkpointing()", all.activation_checkpointing},
                              {"parallel()", all.parallel.divides_model()},
                              {"drop_last()", all.drop_last}}) {
    if (is_set)
      refuse(
          fmt::format("{} requires a TorchModel that does not override parameters(), parameters_changed() or "
                      "gradients(), "
                      "and Averaging::fast or no call of averaging() and shards()",
                      name));
  }
}

void check_layout(const Settings& all) {
  if (std::string problem = find_layout_problem(all.parallel, all.ranks); !problem.empty())
    refuse("parallel(): " + problem);
  if (all.most_ranks > all.ranks)
    refuse(fmt::format("parallel() requires a fixed number of ranks, got ranks({}, {})", all.ranks,
                       all.most_ranks));
  if (all.shard_group_size) refuse("parallel() cannot be combined with hybrid_sharding()");
  if (std::uint32_t replicas = all.parallel.data_size(all.ranks); all.batch < replicas)
    refuse(fmt::format("batch_size() must be at least the size of the data dimension ({}), got {}", replicas,
                       all.batch));
}

LocalSgd checked_local_sgd(LocalSgd options, const Settings& all) {
  constexpr std::uint32_t kMaxSites = 64;
  if (options.sites < 2 || options.sites > kMaxSites || options.site >= options.sites)
    refuse(fmt::format("local_sgd() requires 2 to {} sites and a site below that number, got site {} of {}",
                       kMaxSites, options.site, options.sites));
  if (options.every == 0 || options.timeout_ms <= 0 || options.timeout_ms > kMaxStepTimeoutMs)
    refuse(fmt::format(
        "local_sgd() requires an interval >= 1 step and a timeout from 1 ms to 1 year, got {} and {} ms",
        options.every, options.timeout_ms));
  if (all.steps == 0 || all.folder.empty()) refuse("local_sgd() requires steps() and checkpoint_dir()");
  if (all.averaging == Averaging::parameter_server)
    refuse("local_sgd() cannot be combined with Averaging::parameter_server");
  if (options.exchange_dir.starts_with("s3://")) return options;
  if (options.exchange_dir.empty() || options.exchange_dir.find("://") != std::string::npos)
    refuse(fmt::format("the exchange_dir of local_sgd() must be a path or s3://BUCKET/PREFIX, got \"{}\"",
                       options.exchange_dir));
  options.exchange_dir = std::filesystem::absolute(options.exchange_dir).string();
  return options;
}

void check_parameter_servers(const ParameterServers& options, const Settings& all) {
  constexpr std::uint32_t kMaxServers = 1024;
  if (options.servers == 0 || options.servers > kMaxServers)
    refuse(fmt::format("parameter_servers() requires 1 to {} servers, got {}", kMaxServers, options.servers));
  check_non_negative("cpus of parameter_servers()", options.cpus);
  for (auto [name, is_set] : {std::pair("checkpoint_dir()", !all.folder.empty()),
                              {"elastic ranks", all.most_ranks > all.ranks},
                              {"peer_checkpoint_every()", all.peer_checkpoint_every > 0},
                              {"initial_weights()", !all.initial_weights.empty()},
                              {"clip_grad_norm()", all.clip > 0},
                              {"rollback_on_loss_spike()", all.spike > 0},
                              {"report_every()", all.report_every > 0},
                              {"averaging() or shards()", all.selects_averaging},
                              {"parallel()", all.parallel.divides_model()},
                              {"zero_stage()", all.zero_stage > 0},
                              {"mixed_precision()", all.mixed_precision != MixedPrecision::unchanged},
                              {"activation_checkpointing()", all.activation_checkpointing},
                              {"drop_last()", all.drop_last}}) {
    if (is_set) refuse(fmt::format("parameter_servers() cannot be combined with {}", name));
  }
}

void check_checkpoint_options(const Settings& all) {
  if (all.keep_checkpoints == 0) refuse("keep_checkpoints() must be >= 1, got 0");
  if (all.checkpoint_every_steps == 0) refuse("checkpoint_every() must be >= 1 step, got 0");
  if (all.checkpoint_every_ms.value_or(1) <= 0)
    refuse(fmt::format("checkpoint_every() must be > 0, got {} ms", *all.checkpoint_every_ms));
  if (all.step_timeout_ms.value_or(1) <= 0 || all.step_timeout_ms > kMaxStepTimeoutMs)
    refuse(fmt::format("step_timeout() must be from 1 ms to 1 year, got {} ms", *all.step_timeout_ms));
  if (!all.best_metric.empty() && all.evaluate_every == 0 && all.report_every == 0)
    refuse("keep_best_checkpoint() requires evaluate_every() or report_every()");
  if (all.evaluates_at_start && all.evaluate_every == 0)
    refuse("evaluate_at_start() requires evaluate_every()");
  if (!all.folder.empty()) return;
  if (!all.best_metric.empty()) refuse("keep_best_checkpoint() requires checkpoint_dir()");
  if (all.checkpoint_every_steps || all.checkpoint_every_ms)
    refuse("checkpoint_every() requires checkpoint_dir()");
}

void check_health_options(const Settings& all) {
  for (auto [name, time] : {std::pair("replace_straggler_after()", all.replace_straggler_after_ms),
                            {"stall_alert_after()", all.stall_alert_after_ms}}) {
    if (time < 0 || time > kMaxStepTimeoutMs)
      refuse(fmt::format("{} must be from 0 to 1 year, got {} ms", name, time));
  }
  if (all.peer_checkpoint_every > 0 && all.averaging == Averaging::parameter_server)
    refuse("peer_checkpoint_every() cannot be combined with Averaging::parameter_server");
  if (!all.topology.required.empty() && all.most_ranks > all.ranks)
    refuse(fmt::format("require_topology() requires a fixed number of ranks, got ranks({}, {})", all.ranks,
                       all.most_ranks));
}

Settings checked(Settings all) {
  if (all.ranks == 0 || all.most_ranks > kMaxRanks)
    refuse(fmt::format("ranks() must be from 1 to {}, got {}", kMaxRanks,
                       all.ranks == 0 ? all.ranks : all.most_ranks));
  if (all.parallel.divides_model())
    check_layout(all);
  else if (all.batch < all.most_ranks)
    refuse(fmt::format("batch_size() must be at least the number of ranks ({}), got {}", all.most_ranks,
                       all.batch));
  if (all.steps == 0 && all.epochs == 0) refuse("set either steps() or epochs() to a value >= 1");
  if (all.steps > 0 && all.epochs > 0)
    refuse(fmt::format("set either steps() or epochs(), got both steps({}) and epochs({})", all.steps,
                       all.epochs));
  if (all.shards == 0) refuse("shards() must be >= 1, got 0");
  if (all.pieces == 0) refuse("gradient_accumulation() must be >= 1, got 0");
  all.shards = std::min(all.shards, all.batch);
  if (all.averaging != Averaging::fast && all.shards < all.most_ranks)
    refuse(fmt::format("shards() must be at least the number of ranks ({}), got {}", all.most_ranks,
                       all.shards));
  check_optimizer(all);
  if (all.parameter_servers) check_parameter_servers(*all.parameter_servers, all);
  check_engine_options(all);
  check_checkpoint_options(all);
  check_health_options(all);
  if (all.local_sgd) all.local_sgd = checked_local_sgd(*all.local_sgd, all);
  for (const auto& [option, path] :
       {std::pair("log_dir()", all.log_dir), std::pair("initial_weights()", all.initial_weights)}) {
    if (path.find("://") != std::string::npos)
      refuse(fmt::format("{} must be a path in the file system, got \"{}\"", option, path));
  }
  if (!all.initial_weights.empty())
    all.initial_weights = std::filesystem::absolute(all.initial_weights).string();
  check_non_negative("cpus()", all.cpus);
  check_non_negative("gpus()", all.gpus);
  if (all.spike != 0 && !(std::isfinite(all.spike) && all.spike > 1))
    refuse(fmt::format("rollback_on_loss_spike() must be a finite factor > 1, or 0 to disable it, got {}",
                       all.spike));
  if (!all.folder.empty() && all.folder.find("://") == std::string::npos)
    all.folder = std::filesystem::absolute(all.folder).string();  // Ranks may have another directory.
  else if (!all.folder.empty() && all.folder.rfind("s3://", 0) != 0)
    refuse(fmt::format("checkpoint_dir() must be a path or s3://BUCKET/PREFIX, got \"{}\"", all.folder));
  return all;
}

}  // namespace

Trainer& Trainer::adamw(double lr, double weight_decay) {
  settings_.has_second = true;
  settings_.rate = lr;
  settings_.decay = weight_decay;
  return *this;
}

Trainer& Trainer::sgd(double lr, double momentum, double weight_decay) {
  settings_.has_second = false;
  settings_.rate = lr;
  settings_.momentum = momentum;
  settings_.decay = weight_decay;
  return *this;
}

Trainer& Trainer::schedule(Schedule value, std::uint64_t warmup_steps) {
  settings_.schedule = value;
  settings_.warm_up = warmup_steps;
  return *this;
}

std::vector<std::pair<std::string, std::string>> Result::metadata() const {
  std::vector<std::pair<std::string, std::string>> out;
  out.emplace_back("steps", std::to_string(step));
  Metrics numbers = {{"loss", loss}};
  numbers.insert(numbers.end(), evaluation.begin(), evaluation.end());
  for (const auto& [name, value] : numbers) {
    std::array<char, 32> text{};
    std::snprintf(text.data(), text.size(), "%.6g", value);
    out.emplace_back(name, text.data());
  }
  return out;
}

Result Trainer::run(const detail::Recipe& recipe) const {
  Settings settings = settings_;
  settings.uses_torch_engine =
      recipe.engine_factory() != nullptr && !has_fixed_shards(settings) && !settings.parameter_servers;
  if (settings.uses_torch_engine || settings.parameter_servers) settings.averaging = Averaging::fast;
  if (rate_batch_ > 0) settings.rate *= static_cast<double>(settings.batch) / rate_batch_;
  settings = checked(std::move(settings));
  if (settings.report_every == 0 && callbacks_.on_report)
    refuse("the interval of report_every() must be >= 1 step, got 0");
  if (settings.report_every > 0 && !callbacks_.on_report)
    refuse("report_every() requires a callback, got an empty function");
  if (callbacks_.lr_schedule &&
      (settings.schedule != Schedule::constant || settings.warm_up > 0 || rate_batch_ > 0))
    refuse(
        "lr_schedule() returns the learning rate itself, so it cannot be combined with schedule() or "
        "scale_lr_from_batch()");
  detail::Callbacks callbacks = callbacks_;
  if (!callbacks.on_progress && settings.log_every == 0) callbacks.on_progress = ProgressLine();
  if (settings.parameter_servers) return run_with_parameter_servers(recipe, settings, callbacks);
  return TrainingRun(recipe, settings, callbacks).run();
}

}  // namespace troupe::train
