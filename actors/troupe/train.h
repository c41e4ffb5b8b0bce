// Fault-tolerant data-parallel training. Link troupe::train.
//
//   class Digits : public troupe::train::Model { … };  // Has the parameters and computes their gradients.
//
//   auto result = troupe::train::Trainer().ranks(4).batch_size(200).steps(900).adamw(1e-3).run<Digits>(path);
//
// Each rank is an actor. If its process dies, it restarts and copies the state from the other ranks. If they
// do not have all of it, training resumes from the last checkpoint, or starts over if there is none. For
// libtorch modules, see troupe/torch_model.h.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/cluster/topology_request.h"
#include "troupe/detail/recipe.h"
#include "troupe/detail/weight_map.h"
#include "troupe/errors.h"
#include "troupe/parallel.h"
#include "troupe/train_model.h"

namespace troupe::train {

struct RankView {
  std::string node;
  int pid = 0;  // The process id on that node.
  std::uint32_t incarnation = 0;
  double busy = 0;        // Seconds of computation since the previous progress report.
  double per_sample = 0;  // The same per sample. A straggler has the highest value.
};

// Describes one completed step.
struct StepMetrics {
  std::uint64_t step = 0;  // The first step is 1.
  double loss = 0;         // The sum of the losses divided by `loss_weight`.
  double lr = 0;           // The learning rate, before the scale of a parameter group.
  double grad_norm = 0;    // The global L2 norm before clipping.
  std::uint32_t samples = 0;
  double loss_weight = 0;  // The number of samples, unless the model sets another weight, such as tokens.
  double seconds = 0;
  Metrics values;  // From TorchModel::log_value(), averaged over ranks.
  Metrics sums =
      {};  // From TorchModel::log_sum(). With Trainer::parallel(), also the bytes that all ranks sent.
  std::uint64_t peak_memory = 0;  // The largest peak of the ranks' resident host memory so far, in bytes.
};

struct Progress {
  std::uint64_t step = 0, steps = 0, samples = 0;  // `samples` counts only this run.
  double loss = 0;                                 // The mean loss per sample in the last step.
  Metrics evaluation;                              // The last completed evaluation.
  std::uint64_t evaluated = 0;                     // The step of that evaluation.
  std::vector<RankView> ranks;
  std::string slow;  // Describes the straggler. It is empty if there is none.
  StepMetrics last_step = {};
  std::uint64_t skipped_batches = 0;
};

struct Result {
  std::uint64_t step = 0;
  double loss = 0;
  Metrics evaluation;
  std::uint32_t restarts = 0;  // The number of rank restarts.
  // The trained parameters, then the buffers, the frozen parameters and the other names of tied tensors. They
  // are f32 CPU tensors, except for integer buffers whose values f32 cannot hold.
  std::vector<Parameter> parameters;
  std::uint64_t skipped_batches = 0;  // Batches that were not trained on, including those of earlier runs.
  std::uint64_t resumed_from = 0;     // The step at which this run started.

  // Returns the steps, loss and evaluation as model metadata for troupe::serve::push().
  std::vector<std::pair<std::string, std::string>> metadata() const;
};

// Training has finished, but its final checkpoint could not be written.
class CheckpointError : public Failure {
 public:
  CheckpointError(Error error, Result result)
      : Failure(std::move(error)), result_(std::make_shared<const Result>(std::move(result))) {}
  const Result& result() const { return *result_; }

 private:
  std::shared_ptr<const Result> result_;
};

// Selects how the gradients of the ranks are summed.
enum class Averaging : std::uint8_t {
  deterministic,     // A fixed tree: bitwise identical with any number of ranks and after any failure.
  fast,              // An all-reduce in any order.
  parameter_server,  // Rank 0 applies the update and broadcasts the parameters. This is also deterministic.
};
enum class Schedule : std::uint8_t { constant, linear, cosine };
// `unchanged` computes in the types that the module has.
enum class MixedPrecision : std::uint8_t { unchanged, bf16, fp16 };
enum class MetricGoal : std::uint8_t { minimize, maximize };

struct ParameterGroup {
  std::vector<std::string> patterns;  // Shell patterns of parameter names, such as "*.bias".
  double lr_scale = 1;                // Multiplies the learning rate.
  std::optional<double> weight_decay = std::nullopt;
};

// One of several trainings, typically on different clusters, that average their parameters periodically.
struct LocalSgd {
  std::string exchange_dir = {};  // A directory or s3://BUCKET/PREFIX that all nodes of all sites can access.
  std::uint32_t site = 0, sites = 2;
  std::uint64_t every = 100;            // The steps between two averages.
  std::int64_t timeout_ms = 3'600'000;  // The longest wait for the other sites.
  std::string model_version = {};  // Identifies the initial weights. Sites whose texts differ are refused.
};

// Actors that hold the parameters and the optimizer state in equal parts (Li et al., 2014).
struct ParameterServers {
  static constexpr std::uint64_t kAsynchronous = UINT64_MAX;

  std::uint32_t servers = 1;
  // The number of steps by which a rank may be ahead of the slowest rank (Ho et al., 2013). With 0, each step
  // is one update. Otherwise, the gradient of each rank is an update of its own.
  std::uint64_t max_staleness = 0;
  double cpus = 1;  // Of each server.
};

// Holds the values that Trainer's setters store.
struct Settings {
  enum class Optimizer : std::uint8_t { adamw, sgd };
  Optimizer optimizer() const { return has_second ? Optimizer::adamw : Optimizer::sgd; }

  // `most_ranks` is the max number of ranks, and `pieces` is the number of micro-batches.
  std::uint32_t ranks = 1, most_ranks = 1, batch = 32, shards = 16, pieces = 1;
  std::uint64_t steps = 0, epochs = 0, seed = 1, evaluate_every = 0, report_every = 0;
  Averaging averaging = Averaging::deterministic;
  bool has_second = true;  // True if the optimizer keeps a second moment; see optimizer().
  // `rate` is the learning rate, and `decay` is the weight decay.
  double rate = 1e-3, momentum = 0.9, decay = 0.01, clip = 0, spike = 0;
  Schedule schedule = Schedule::constant;
  std::uint64_t warm_up = 0;
  std::string folder;  // The checkpoint directory.
  double cpus = 1, gpus = 0;
  bool spreads = false;

  // True if the program has called averaging() or shards().
  bool selects_averaging = false;
  // run() sets it for a TorchModel, unless the program asks for a fixed order of summation.
  bool uses_torch_engine = false;
  double beta1 = 0.9, beta2 = 0.999, epsilon = 1e-8, min_lr = 0;
  std::vector<ParameterGroup> parameter_groups = {};
  MixedPrecision mixed_precision = MixedPrecision::unchanged;
  std::uint32_t zero_stage = 0;
  std::optional<std::uint32_t> shard_group_size = std::nullopt;  // 0 stands for the ranks of a node.
  std::uint64_t bucket_bytes = std::uint64_t{25} << 20;
  bool activation_checkpointing = false, drop_last = false, returns_parameters = true;
  std::optional<std::int64_t> step_timeout_ms = std::nullopt, checkpoint_every_ms = std::nullopt;
  std::optional<std::uint64_t> checkpoint_every_steps = std::nullopt;
  std::uint32_t keep_checkpoints = 3;
  std::string best_metric = {};
  MetricGoal best_goal = MetricGoal::minimize;
  std::string initial_weights = {}, log_dir = {};
  std::uint64_t log_every = 0;
  std::vector<std::string> new_parameters = {};  // Patterns of the names that `initial_weights` may lack.
  bool evaluates_at_start = false;
  ParallelLayout parallel = {};
  std::optional<LocalSgd> local_sgd = std::nullopt;
  std::optional<ParameterServers> parameter_servers = std::nullopt;
  TopologyRequest topology = {};
  std::uint64_t peer_checkpoint_every = 0;
  std::int64_t replace_straggler_after_ms = 300'000, stall_alert_after_ms = 600'000;
  std::string mismatch_prefix = "initial_weights()";  // Begins the error if they do not fit the model.
  bool saves_frozen_weights = true;
};

// Receives the loss of a step and the metrics of Model::evaluate(). Returning false stops the training.
using OnReport = std::function<bool(std::int64_t step, const Metrics& values)>;

// Receives the number of completed steps and the total number of steps, and returns the learning rate.
using LrSchedule = std::function<double(std::uint64_t step, std::uint64_t steps)>;

namespace detail {
struct Callbacks {
  std::function<void(const Progress&)> on_progress;
  std::function<void(const StepMetrics&)> on_step;
  OnReport on_report;
  LrSchedule lr_schedule;
  std::function<void(std::uint64_t, const Metrics&)> on_evaluation;
  std::function<void(const TokenLists&)> on_samples;
  std::function<WeightMap(const std::string& initial_weights)> map_weights = map_safetensors;
};
}  // namespace detail

// Configures and runs a training. Any thread may use it, and run() blocks that thread.
class Trainer {
 public:
  // Sets the number of ranks (default: 1). A `max` enables elastic training: more ranks join while resources
  // are free, and they leave when another job needs the resources.
  Trainer& ranks(std::uint32_t min, std::uint32_t max = 0) {
    settings_.ranks = min;
    settings_.most_ranks = std::max(min, max);
    return *this;
  }
  // Set the resources of each rank (default: one CPU).
  Trainer& cpus(double per_rank) { return set(settings_.cpus, per_rank); }
  Trainer& gpus(double per_rank) { return set(settings_.gpus, per_rank); }
  // Spreads the ranks over as many nodes as possible (default: as few as possible).
  Trainer& spread() { return set(settings_.spreads, true); }
  // Keep the ranks within one domain of a topology level, such as "rack", or in as few domains as possible;
  // see PlacementGroupOptions.
  Trainer& require_topology(std::string level) { return set(settings_.topology.required, std::move(level)); }
  Trainer& prefer_topology(std::string level, std::chrono::milliseconds wait = {}) {
    return set(settings_.topology.preferred, std::move(level))
        .set(settings_.topology.wait_ms, {wait.count()});
  }

  // Exactly one of these two must be set.
  Trainer& steps(std::uint64_t count) { return set(settings_.steps, count); }
  Trainer& epochs(std::uint64_t count) { return set(settings_.epochs, count); }
  // Sets the global batch size, summed over all ranks (default: 32).
  Trainer& batch_size(std::uint32_t samples) { return set(settings_.batch, samples); }
  // Splits each rank's part of a batch into micro-batches, which need less memory (default: 1).
  Trainer& gradient_accumulation(std::uint32_t micro_batches) { return set(settings_.pieces, micro_batches); }
  // Determines the sample order and Batch::seed (default: 1).
  Trainer& seed(std::uint64_t value) { return set(settings_.seed, value); }

  // Starts from a safetensors file, or from a directory of such files, which all nodes can read. It must hold
  // every parameter. A checkpoint in checkpoint_dir() takes precedence.
  Trainer& initial_weights(std::string path) { return set(settings_.initial_weights, std::move(path)); }
  // Presents the stored tensors under other names, as troupe::finetune does. `mismatch_prefix` begins the
  // error if they do not fit the model.
  Trainer& map_initial_weights(detail::WeightMap weights, std::string mismatch_prefix) {
    callbacks_.map_weights = [weights = std::move(weights)](const std::string&) { return weights; };
    return set(settings_.mismatch_prefix, std::move(mismatch_prefix));
  }
  // Takes shell patterns of the parameters that initial_weights() may lack, such as a new head or adapters.
  // They keep the values that the constructor has given them.
  Trainer& new_parameters(std::vector<std::string> patterns) {
    return set(settings_.new_parameters, std::move(patterns));
  }

  // The default is Averaging::fast for a TorchModel, and Averaging::deterministic with 16 shards for other
  // models. Shards are the parts of a batch whose gradients are summed in a fixed order. There must be at
  // least one shard per rank. Calling shards() alone selects Averaging::deterministic.
  Trainer& averaging(Averaging value) {
    return set(settings_.selects_averaging, true).set(settings_.averaging, value);
  }
  Trainer& shards(std::uint32_t count) {
    return set(settings_.selects_averaging, true).set(settings_.shards, count);
  }

  // Replaces the collective operations with parameter servers. A rank that dies repeats its step, but the
  // loss of a server fails the training. It does not support checkpoints, elastic ranks, initial_weights(),
  // clipping, report_every() or the options below that require a TorchModel.
  Trainer& parameter_servers(ParameterServers options) { return set(settings_.parameter_servers, {options}); }

  // The following options require a TorchModel with Averaging::fast.
  //
  // Computes under autocast with 16-bit weights, and keeps f32 master weights. fp16 adds dynamic loss
  // scaling.
  Trainer& mixed_precision(MixedPrecision value) { return set(settings_.mixed_precision, value); }
  // Shards the optimizer state (1), the gradients as well (2), or the parameters as well (3) across the ranks
  // (Rajbhandari et al., ZeRO, 2020). The default, 0, replicates everything.
  Trainer& zero_stage(std::uint32_t stage) { return set(settings_.zero_stage, stage); }
  // Shards within groups of `group_size` ranks, by default those of a node, and replicates across the groups.
  Trainer& hybrid_sharding(std::uint32_t group_size = 0) {
    return set(settings_.shard_group_size, {group_size});
  }
  // Divides the model among the ranks; see <troupe/torch_parallel.h>. The ranks of a tensor-parallel group
  // share a node. In a pipeline, gradient_accumulation() sets the number of micro-batches.
  Trainer& parallel(ParallelLayout layout) { return set(settings_.parallel, layout); }
  // Recomputes the activations of each run_block() in the backward pass instead of storing them.
  Trainer& activation_checkpointing(bool value = true) {
    return set(settings_.activation_checkpointing, value);
  }
  // Sets the size of the buckets in which gradients are reduced (default: 25 MiB).
  Trainer& bucket_size(std::uint64_t bytes) { return set(settings_.bucket_bytes, bytes); }
  // With epochs(), drops the short last batch of each epoch.
  Trainer& drop_last(bool value = true) { return set(settings_.drop_last, value); }

  // Averages the parameters with other sites at an interval and after the last step (Stich, 2019). Each site
  // keeps its own optimizer state and sample order. It requires steps() and checkpoint_dir().
  Trainer& local_sgd(LocalSgd options) { return set(settings_.local_sgd, {std::move(options)}); }

  // The default is adamw(1e-3).
  Trainer& adamw(double lr, double weight_decay = 0.01);
  Trainer& sgd(double lr, double momentum = 0.9, double weight_decay = 0);
  // Set AdamW's betas (default: 0.9 and 0.999) and epsilon (default: 1e-8).
  Trainer& betas(double beta1, double beta2) {
    return set(settings_.beta1, beta1).set(settings_.beta2, beta2);
  }
  Trainer& epsilon(double value) { return set(settings_.epsilon, value); }
  // Adds a group. A parameter belongs to the first group that matches it, and each pattern must match a name.
  Trainer& parameter_group(ParameterGroup group) {
    settings_.parameter_groups.push_back(std::move(group));
    return *this;
  }
  // After the warmup, the learning rate decays to min_lr() at the last step (default: constant, no warmup).
  Trainer& schedule(Schedule value, std::uint64_t warmup_steps = 0);
  Trainer& min_lr(double value) { return set(settings_.min_lr, value); }
  // Replaces the optimizer's learning rate and schedule(). It is called ahead of time, and may be called
  // several times for a step.
  Trainer& lr_schedule(LrSchedule function) { return set(callbacks_.lr_schedule, std::move(function)); }
  // Multiplies the learning rate by the batch size divided by `base_batch_size`.
  Trainer& scale_lr_from_batch(std::uint32_t base_batch_size) { return set(rate_batch_, base_batch_size); }
  // Clips the global gradient norm (default: no clipping).
  Trainer& clip_grad_norm(double max_norm) { return set(settings_.clip, max_norm); }

  // If the loss exceeds `factor` times its usual value, training rolls back to the last checkpoint and skips
  // the samples seen since (default: off). Independently of this option, a batch with a NaN or infinite loss
  // or gradient is skipped, and ten such batches in a row cause a rollback.
  Trainer& rollback_on_loss_spike(double factor) { return set(settings_.spike, factor); }

  // Saves checkpoints in a directory that all nodes share, or in s3://BUCKET/PREFIX. run() resumes from the
  // latest checkpoint there (default: no checkpoints).
  Trainer& checkpoint_dir(std::string path) { return set(settings_.folder, std::move(path)); }
  // Set the checkpoint interval. By default, it follows from the cost of a checkpoint and the failure rate.
  Trainer& checkpoint_every(std::uint64_t steps) { return set(settings_.checkpoint_every_steps, {steps}); }
  Trainer& checkpoint_every(std::chrono::milliseconds time) {
    return set(settings_.checkpoint_every_ms, {time.count()});
  }
  // Also copies the state into the memory of two nodes at this interval (default: never). If one node is
  // lost, training resumes from there, and reads no checkpoint. The ranks wait while they copy.
  Trainer& peer_checkpoint_every(std::uint64_t steps) { return set(settings_.peer_checkpoint_every, steps); }
  // Sets how many of the latest checkpoints are kept (default: 3).
  Trainer& keep_checkpoints(std::uint32_t count) { return set(settings_.keep_checkpoints, count); }
  // Also keeps the checkpoint with the best value of a metric of Model::evaluate().
  Trainer& keep_best_checkpoint(std::string metric, MetricGoal goal) {
    return set(settings_.best_metric, std::move(metric)).set(settings_.best_goal, goal);
  }
  // With false, checkpoints leave out the frozen parameters, and a resume reads them from initial_weights().
  Trainer& save_frozen_weights(bool value) { return set(settings_.saves_frozen_weights, value); }
  // With false, Result::parameters stays empty. Use it for a model that does not fit in the driver's memory.
  Trainer& return_parameters(bool value) { return set(settings_.returns_parameters, value); }
  // Restarts a rank whose step takes longer than this. By default, a rank is restarted after the other ranks
  // have waited 5 minutes for it, or after an hour if no rank responds.
  Trainer& step_timeout(std::chrono::milliseconds time) {
    return set(settings_.step_timeout_ms, {time.count()});
  }
  // Moves a rank that has been a straggler for this time to another node, if one has free resources (default:
  // 5 minutes). 0 disables it.
  Trainer& replace_straggler_after(std::chrono::milliseconds time) {
    return set(settings_.replace_straggler_after_ms, {time.count()});
  }
  // Raises an alert if no new step has completed for this time, and for five times the duration of the last
  // step (default: 10 minutes). 0 disables it.
  Trainer& stall_alert_after(std::chrono::milliseconds time) {
    return set(settings_.stall_alert_after_ms, {time.count()});
  }

  // Calls Model::evaluate() on the ranks at this interval and at the end (default: never).
  Trainer& evaluate_every(std::uint64_t steps) { return set(settings_.evaluate_every, steps); }
  // With evaluate_every(), also evaluates the model before the first step.
  Trainer& evaluate_at_start(bool value = true) { return set(settings_.evaluates_at_start, value); }
  // Calls `callback` after each evaluation, while the ranks wait. A step can be evaluated again after a
  // rollback or a resume.
  Trainer& on_evaluation(std::function<void(std::uint64_t step, const Metrics& values)> callback) {
    return set(callbacks_.on_evaluation, std::move(callback));
  }
  // Calls `callback` once at each interval and after the last step, while the ranks wait. Use it to report to
  // a sweep or for early stopping.
  Trainer& report_every(std::uint64_t steps, OnReport callback) {
    settings_.report_every = steps;
    return set(callbacks_.on_report, std::move(callback));
  }
  // Calls `callback` periodically while the ranks continue (default: a ProgressLine).
  Trainer& on_progress(std::function<void(const Progress&)> callback) {
    return set(callbacks_.on_progress, std::move(callback));
  }
  // Calls `callback` for every step, shortly after it has completed.
  Trainer& on_step(std::function<void(const StepMetrics&)> callback) {
    return set(callbacks_.on_step, std::move(callback));
  }
  // Calls `callback` with the tokens that a model of troupe::finetune generates from the best checkpoint if
  // one is kept, and otherwise after the last step.
  Trainer& on_samples(std::function<void(const detail::TokenLists&)> callback) {
    return set(callbacks_.on_samples, std::move(callback));
  }
  // Prints the metrics of every n-th step instead of the default progress line.
  Trainer& log_every(std::uint64_t steps) { return set(settings_.log_every, steps); }
  // Appends the metrics of every step to metrics.jsonl and to a TensorBoard event file in this directory.
  Trainer& log_dir(std::string path) { return set(settings_.log_dir, std::move(path)); }

  // Returns after the last step. Throws InvalidArgument for invalid settings, Infeasible if the cluster could
  // never hold the ranks, the model's own exception, the last failure if recovery keeps failing, or
  // CheckpointError.
  template <class M, class... A>
  Result run(const A&... arguments) const {
    return run(detail::Recipe::of<M>(arguments...));
  }

 private:
  Result run(const detail::Recipe& recipe) const;
  template <class T>
  Trainer& set(T& field, T value) {
    field = std::move(value);
    return *this;
  }

  Settings settings_;
  std::uint32_t rate_batch_ = 0;
  detail::Callbacks callbacks_;
};

// Shows the progress on standard output: redrawn in place on a terminal, and as a few lines otherwise. Copies
// share one display.
class ProgressLine {
 public:
  explicit ProgressLine(std::string title = "training");
  void operator()(const Progress& progress);
  void note(const std::string& text);  // Prints an event on its own line.

 private:
  struct State;
  std::string title_;
  std::shared_ptr<State> state_;
};

}  // namespace troupe::train
