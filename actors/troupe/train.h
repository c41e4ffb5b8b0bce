// Fault-tolerant data-parallel training. Link troupe::train.
//
//   class Digits : public troupe::train::Model { … };  // Has the parameters and computes their gradients.
//
//   auto result = troupe::train::Trainer().ranks(4).batch_size(200).steps(900).adamw(1e-3).run<Digits>(path);
//
// Each rank is an actor that holds the whole model. If its process dies, it restarts and copies the state
// from the other ranks. If a node or all ranks are lost, training resumes from the last checkpoint, or starts
// over if there is no checkpoint directory.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "troupe/detail/recipe.h"
#include "troupe/train_model.h"

namespace troupe::train {

struct RankView {
  std::string node;
  int pid = 0;  // The process id on that node.
  std::uint32_t incarnation = 0;
  double busy = 0;        // Seconds of computation since the previous progress report.
  double per_sample = 0;  // The same per sample. A straggler has the highest value.
};

struct Progress {
  std::uint64_t step = 0, steps = 0, samples = 0;  // `samples` counts only this run.
  double loss = 0;                                 // The mean loss per sample in the last step.
  Metrics evaluation;                              // The last completed evaluation.
  std::uint64_t evaluated = 0;                     // The step of that evaluation.
  std::vector<RankView> ranks;
  std::string slow;  // Describes the straggler. It is empty if there is none.
};

struct Outcome {
  std::uint64_t step = 0;
  double loss = 0;
  Metrics evaluation;
  std::uint32_t restarts = 0;  // The number of rank restarts.
  std::vector<Parameter> parameters;

  // Returns the steps, loss and evaluation as model metadata for troupe::serve::push().
  std::vector<std::pair<std::string, std::string>> metadata() const { return facts(); }
  std::vector<std::pair<std::string, std::string>> facts() const;  // An alias of metadata().
};
using Result = Outcome;

// Selects how the gradients of the ranks are summed.
enum class Averaging : std::uint8_t {
  deterministic,     // A fixed tree: bitwise identical with any number of ranks and after any failure.
  fast,              // An all-reduce in any order.
  parameter_server,  // Rank 0 applies the update and broadcasts the parameters. This is also deterministic.
  exact = deterministic,
  server = parameter_server
};
enum class Schedule : std::uint8_t { constant, linear, cosine };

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
};

// Receives the loss of a step and the metrics of Model::evaluate(). Returning false stops the training.
using OnReport = std::function<bool(std::int64_t step, const Metrics& values)>;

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

  // Exactly one of these two must be set.
  Trainer& steps(std::uint64_t count) { return set(settings_.steps, count); }
  Trainer& epochs(std::uint64_t count) { return set(settings_.epochs, count); }
  // Sets the global batch size, summed over all ranks (default: 32).
  Trainer& batch_size(std::uint32_t samples) { return set(settings_.batch, samples); }
  // Splits each rank's part of a batch into micro-batches, which need less memory (default: 1).
  Trainer& gradient_accumulation(std::uint32_t micro_batches) { return set(settings_.pieces, micro_batches); }
  // Determines the sample order and Batch::seed (default: 1).
  Trainer& seed(std::uint64_t value) { return set(settings_.seed, value); }

  // The default is Averaging::deterministic with 16 shards. Shards are the parts of a batch whose gradients
  // are summed in a fixed order. There must be at least one shard per rank.
  Trainer& averaging(Averaging value) { return set(settings_.averaging, value); }
  Trainer& shards(std::uint32_t count) { return set(settings_.shards, count); }

  // The default is adamw(1e-3).
  Trainer& adamw(double lr, double weight_decay = 0.01);
  Trainer& sgd(double lr, double momentum = 0.9, double weight_decay = 0);
  // After the warmup, the learning rate decays to 0 at the last step (default: constant, without warmup).
  Trainer& schedule(Schedule value, std::uint64_t warmup_steps = 0);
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
  // Calls Model::evaluate() at this interval and at the end, without pausing the training (default: never).
  Trainer& evaluate_every(std::uint64_t steps) { return set(settings_.evaluate_every, steps); }
  // Calls `callback` once at each interval and after the last step, while the ranks wait. Use it to report to
  // a sweep or for early stopping.
  Trainer& report_every(std::uint64_t steps, OnReport callback) {
    settings_.report_every = steps;
    return set(on_report_, std::move(callback));
  }
  // Calls `callback` periodically while the ranks continue (default: a ProgressLine).
  Trainer& on_progress(std::function<void(const Progress&)> callback) {
    return set(on_progress_, std::move(callback));
  }

  // Returns after the last step. Throws InvalidArgument for invalid settings, Infeasible if the cluster could
  // never hold the ranks, the model's own exception, or the last failure if recovery keeps failing.
  template <class M, class... A>
  Result run(const A&... arguments) const {
    return run(detail::Recipe::of<M>(arguments...));
  }

  // Aliases; see docs/reference/aliases.md.
  Trainer& batch(std::uint32_t samples) { return batch_size(samples); }
  Trainer& accumulate(std::uint32_t micro_batches) { return gradient_accumulation(micro_batches); }
  Trainer& rate_for_batch(std::uint32_t base_batch_size) { return scale_lr_from_batch(base_batch_size); }
  Trainer& clip(double max_norm) { return clip_grad_norm(max_norm); }
  Trainer& spike(double factor) { return rollback_on_loss_spike(factor); }
  Trainer& folder(std::string path) { return checkpoint_dir(std::move(path)); }

 private:
  Result run(const detail::Recipe& recipe) const;
  template <class T>
  Trainer& set(T& field, T value) {
    field = std::move(value);
    return *this;
  }

  Settings settings_;
  std::uint32_t rate_batch_ = 0;
  std::function<void(const Progress&)> on_progress_;
  OnReport on_report_;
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
