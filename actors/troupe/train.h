// Training: data-parallel, with one state of the model whatever happens to the machines. Needs the library
// troupe::train.
//
//   class Digits : public troupe::train::Model { … };  // its parameters, and their gradients for some samples
//
//   auto outcome = troupe::train::Trainer().ranks(4).batch(200).steps(900).adamw(1e-3).run<Digits>(path);
//
// Each rank is an actor that holds the whole model. One whose process dies is made again and takes over the
// state of the others. When a machine is lost, or all ranks, training goes on from the last checkpoint, if
// there is a folder for them, else it begins anew.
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
  int pid = 0;  // on its host
  std::uint32_t incarnation = 0;
  double busy = 0;        // seconds that it has computed in the last stretch
  double per_sample = 0;  // of those: the slow one has most
};

struct Progress {
  std::uint64_t step = 0, steps = 0, samples = 0;  // of this run
  double loss = 0;                                 // of the last step, for each sample
  Numbers evaluation;                              // the last one that has ended, and the step that it is of
  std::uint64_t evaluated = 0;
  std::vector<RankView> ranks;
  std::string slow;  // the rank that holds up the others, in words; empty: none does
};

struct Outcome {
  std::uint64_t step = 0;
  double loss = 0;
  Numbers evaluation;
  std::uint32_t restarts = 0;  // of ranks
  std::vector<Parameter> parameters;

  // What is worth knowing of a model made from it: steps, loss, evaluation. For troupe::serve::push().
  std::vector<std::pair<std::string, std::string>> facts() const;
};

// Who adds up the gradients.
enum class Averaging : std::uint8_t {
  exact,  // along a fixed tree: the same bits with any number of ranks, and after any failure
  fast,   // the group, in whatever order suits it
  server  // the first rank, which alone steps and hands out the parameters; exact too
};
enum class Schedule : std::uint8_t { constant, linear, cosine };

struct Settings {
  std::uint32_t ranks = 1, most_ranks = 1, batch = 32, shards = 16, pieces = 1;
  std::uint64_t steps = 0, epochs = 0, seed = 1, evaluate_every = 0, report_every = 0;
  Averaging averaging = Averaging::exact;
  bool has_second = true;  // AdamW; else SGD
  double rate = 1e-3, momentum = 0.9, decay = 0.01, clip = 0, spike = 0;
  Schedule schedule = Schedule::constant;
  std::uint64_t warm_up = 0;
  std::string folder;
  double cpus = 1, gpus = 0;
  bool spreads = false;
};

// Hears the loss of a step, and what Model::evaluate() says after it. False: the training is to end there.
using OnReport = std::function<bool(std::int64_t step, const Numbers& values)>;

// What is to be trained, and how. Each call sets one thing. Any thread; run() blocks it.
class Trainer {
 public:
  // How many compute, and what each reserves. Defaults: 1, one CPU. With `most`, others join while there are
  // places for them, and go when somebody else needs those.
  Trainer& ranks(std::uint32_t least, std::uint32_t most = 0) {
    settings_.ranks = least;
    settings_.most_ranks = std::max(least, most);
    return *this;
  }
  Trainer& cpus(double each) { return settings_.cpus = each, *this; }
  Trainer& gpus(double each) { return settings_.gpus = each, *this; }
  // Over as many nodes as it goes. Default: on few.
  Trainer& spread() { return settings_.spreads = true, *this; }

  // How long: one of the two.
  Trainer& steps(std::uint64_t count) { return settings_.steps = count, *this; }
  Trainer& epochs(std::uint64_t count) { return settings_.epochs = count, *this; }
  // Samples of a step, over all ranks. Default: 32.
  Trainer& batch(std::uint32_t samples) { return settings_.batch = samples, *this; }
  // A rank computes its part of a batch in so many pieces, which takes less memory. Default: 1.
  Trainer& accumulate(std::uint32_t pieces) { return settings_.pieces = pieces, *this; }
  // The order of the samples, and what is random in batches, follow from it. Default: 1.
  Trainer& seed(std::uint64_t value) { return settings_.seed = value, *this; }

  // The default is exact, with 16 shards: the parts of a batch whose sums are added up; at least as many as
  // ranks.
  Trainer& averaging(Averaging value) { return settings_.averaging = value, *this; }
  Trainer& shards(std::uint32_t count) { return settings_.shards = count, *this; }

  // The default is adamw(1e-3).
  Trainer& adamw(double rate, double decay = 0.01);
  Trainer& sgd(double rate, double momentum = 0.9, double decay = 0);
  // How the rate goes to 0 at the last step, after it has come up from 0. Default: constant, from the start.
  Trainer& schedule(Schedule value, std::uint64_t warm_up_steps = 0);
  // The rate is for batches of that size, and grows with them.
  Trainer& rate_for_batch(std::uint32_t samples) { return rate_batch_ = samples, *this; }
  // The gradient's norm at most. Default: as it is.
  Trainer& clip(double norm) { return settings_.clip = norm, *this; }

  // A loss of so many times the usual one takes all back to the last checkpoint, and past the samples since
  // then. Default: it does not. A batch whose loss or gradient is no number is passed over; ten in a row take
  // all back.
  Trainer& spike(double times) { return settings_.spike = times, *this; }

  // For checkpoints: a folder that all nodes see, or s3://BUCKET/FOLDER. run() goes on with what it finds
  // there. Default: none.
  Trainer& folder(std::string path) { return settings_.folder = std::move(path), *this; }
  // Calls Model::evaluate() beside training, after so many steps each, and at the end. Default: never.
  Trainer& evaluate_every(std::uint64_t steps) { return settings_.evaluate_every = steps, *this; }
  // After so many steps each and after the last, once for each of these, while the ranks wait: for a trial of
  // a sweep, or to stop early.
  Trainer& report_every(std::uint64_t steps, OnReport callback) {
    return settings_.report_every = steps, on_report_ = std::move(callback), *this;
  }
  // Called between stretches of steps, while the next one runs. Default: a ProgressLine.
  Trainer& on_progress(std::function<void(const Progress&)> callback) {
    return on_progress_ = std::move(callback), *this;
  }

  // Returns when the last step is done. InvalidArgument: what was set makes no sense; Infeasible: no cluster
  // like this one could hold the ranks; what the model throws; or the last failure, when one follows the
  // other.
  template <class M, class... A>
  Outcome run(const A&... arguments) const {
    return run(detail::Recipe::of<M>(arguments...));
  }

 private:
  Outcome run(const detail::Recipe& recipe) const;

  Settings settings_;
  std::uint32_t rate_batch_ = 0;
  std::function<void(const Progress&)> on_progress_;
  OnReport on_report_;
};

// Shows how training goes: rewritten in place on a terminal, now and then a line elsewhere.
class ProgressLine {
 public:
  explicit ProgressLine(std::string title = "training");
  void operator()(const Progress& progress);
  void note(const std::string& text);  // an event, on a line of its own

 private:
  std::string title_;
  bool is_terminal_;
  std::int64_t began_;
  std::uint64_t milestone_ = 0;
  std::string slow_;
};

}  // namespace troupe::train
