// The settings of a sweep, as its file defines them.
//
// Plain data, const once it is read; any thread.
#pragma once

#include <chrono>
#include <cmath>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actors/sweep/space/space.h"

namespace troupe::sweep {

struct Metric {
  // The value that a failed trial has for the searcher.
  enum class Impute : std::uint8_t { worst, best, latest };

  std::string name;  // If it is empty, there is no metric and all trials rank equally.
  bool maximize = false;
  std::optional<double> target;  // The sweep finishes when a trial reaches it.
  Impute impute = Impute::worst;
  double loss(double value) const { return maximize ? -value : value; }
  bool reaches_target(double value) const {
    return target && std::isfinite(value) && loss(value) <= loss(*target);
  }
};

// The resources that each trial reserves on each of its nodes.
struct Needs {
  double cpus = 1, gpus = 0, memory = 0;
  bool states_gpus = false;  // The sweep file sets `gpus`, possibly to 0.
  int nodes = 1;
  std::string node;  // If it is empty, any node can run the trial.
};

struct Stopping {
  enum class Kind : std::uint8_t { none, bands, asha, hyperband, median } kind = Kind::none;
  std::int64_t min = 0, max = 0;  // In steps, or 0 if not set.
  double eta = 3;                 // It is an integer except for bands.
  int brackets = 0;
  bool strict = false;           // Bands judge the current value instead of the best so far.
  bool promote = false;          // Trials pause at each rung, and the best ones resume later.
  std::uint32_t min_trials = 5;  // The median rule waits until so many trials are complete.
};

// The settings of population-based training.
struct PbtOptions {
  std::uint32_t population_size = 0;
  std::int64_t perturbation_interval = 1, max_steps = 0;
  double quantile_fraction = 0.25, resample_probability = 0.25;
  std::vector<bool> mutates;  // It has an element for each coordinate of the space.
};

// A parameter that is not searched. Successive points take the listed values in a fixed order.
struct Sequence {
  std::size_t parameter = 0;
  std::vector<std::uint32_t> indexes;  // Into the parameter's values. They start over at their end.
  std::uint64_t stride = 1;            // The number of points that get each of them.
};

struct Plan {
  int version = 0;  // See PlanSource.
  std::string name, description;
  std::string file_name;             // Of the sweep file.
  std::string program;               // As written in the file. Empty for a function of the driver.
  std::vector<std::string> command;  // With unexpanded macros. Empty if trials are functions.
  std::string directory;             // The working directory of the commands.
  std::vector<std::string> shared;   // The paths and patterns of the files that trials may share.
  std::string copied_tree;           // The blob of which `directory` is a copy on this node, if any.
  Space space;
  std::vector<Parameters> initial_trials;  // Values for the first trials. The searcher chooses the others.
  // Each point runs once for each of these. The space has their parameters as constants.
  std::vector<Parameters> repeats = {Parameters()};
  Metric metric;                      // A report of this metric is a step.
  std::vector<Metric> other_metrics;  // The other objectives of a multi-objective sweep.
  bool ranks_by_last = false;         // Otherwise, a trial's best value ranks it.
  std::size_t averaged_reports = 1;   // The last value is the mean of so many reports.
  std::string metric_pattern;         // A regular expression that finds the metric in the output.
  std::string step_key;               // The logged or printed value that is the step, if the user names one.
  std::string searcher;               // grid, random, sobol, tpe, bayes, cma-es
  Stopping stopping;
  std::optional<PbtOptions> pbt;
  bool is_tuner = false;  // A Tuner of the Python package runs the sweep.
  std::vector<Sequence> sequences;
  std::uint64_t seed = 0;
  bool states_seed = false;
  std::uint32_t trials = 0;                     // 0 means no limit.
  int concurrency = 0;                          // 0 means as many as fit in the cluster.
  int retries = 0;                              // For each trial that fails.
  std::chrono::seconds trial_time{0}, time{0};  // 0 means no limit.
  std::chrono::seconds finish_timeout{600};     // How long a trial may run after its last step.
  std::chrono::seconds grace_period{5};         // The time between SIGTERM and SIGKILL.
  Needs needs;
  std::uint32_t keep = 5;             // The number of best trials whose directories are kept.
  bool answers_wandb = true;          // `import wandb` works in trials without the W&B service.
  std::vector<std::string> warnings;  // Ignored keys and suspicious values.

  // Returns the parameters of a trial. Initial trials get their values exactly as the file gives them.
  Parameters parameters(std::uint32_t trial, const Point& at) const;
  // Moves `at` to the values of an initial trial. Returns whether its parameters then meet the constraints.
  bool move_to_initial_trial(Point& at, std::uint32_t point) const;
  bool has_repeats() const { return repeats.size() > 1; }
  // The trials of a point have consecutive numbers. Points are numbered from 1, and repeats from 0.
  std::uint32_t point_of(std::uint32_t trial) const {
    return static_cast<std::uint32_t>((trial + repeats.size() - 1) / repeats.size());
  }
  std::size_t repeat_of(std::uint32_t trial) const { return (trial - 1) % repeats.size(); }
  // Returns the step at which every trial is complete, or 0 if trials decide that themselves.
  std::int64_t max_steps() const;
  // Returns "best value", "last value" or, for example, "mean of the last 5 values".
  std::string describe_ranking() const;
  // Returns the note of a trial that has run out of time.
  std::string timeout_note() const {
    return "the trial exceeded trial_time (" + std::to_string(trial_time.count()) + "s)";
  }
  bool is_objective(std::string_view metric_name) const;
  // Converts one value for each objective into losses, which are lower for better trials.
  std::vector<double> losses(std::vector<double> values) const;
};

inline constexpr int kSweepVersion = 4;

// Of the lines that a sweep's own program prints, `troupe sweep run` shows only those that start with this.
inline constexpr const char* kWarningPrefix = "warning: ";

// The input from which a plan is read. It is stored with the sweep.
struct PlanSource {
  std::string file;  // For error messages.
  std::string text;  // YAML or JSON, in any common encoding.
  std::string directory;
  // Overrides from the command line, such as "run_cap=20" or "troupe.seed=1".
  std::vector<std::string> changes;
  // A stored sweep is read by the rules of its version, so that its trials keep their parameters. Version 2
  // reads 1_000 and 1e5 as integers, keeps rounded values within their bounds, and defaults to strict bands.
  // Version 3 writes lists and mappings in arguments as Python does, instead of as JSON.
  int version = kSweepVersion;
};

// Throws InvalidArgument, such as "sweep.yaml:7: unknown key methd; did you mean method?".
Plan read_plan(const PlanSource& source);

}  // namespace troupe::sweep
