// troupe sweep run, troupe sweep resume
#include <fmt/core.h>

#include <cstdio>
#include <filesystem>
#include <memory>
#include <utility>

#include "actors/sweep/config/typed_sweep.h"
#include "actors/sweep/controller/view.h"
#include "actors/sweep/controller/warm_start.h"
#include "actors/sweep/metrics/metric_pattern.h"
#include "actors/sweep/storage/code_files.h"
#include "actors/sweep/storage/directory.h"
#include "actors/sweep/trial/command_line.h"
#include "core/os/files.h"
#include "core/os/process.h"
#include "tools/troupe/cli/head_client.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/sweep/execute.h"
#include "tools/troupe/sweep/origin.h"
#include "tools/troupe/sweep/sweep.h"
#include "troupe/errors.h"
#include "troupe/text.h"

namespace troupe::tools {

std::string read_sweep_file(const std::string& path) {
  auto text = read_file(path);
  if (text) return *text;
  throw Failed(system_error(text.error().error_number, "cannot read the sweep file " + path));
}

namespace {

namespace fs = std::filesystem;

std::string usual_directory(const std::string& file) { return "sweeps/" + fs::path(file).stem().string(); }

// A program's path is relative to the sweep file, or else to the current directory.
std::string directory_for(const std::string& file, const std::string& program) {
  fs::path beside = fs::absolute(file).parent_path();
  return !program.empty() && fs::exists(beside / program) ? beside.string() : fs::current_path().string();
}

struct SweepRunOptions {
  std::optional<std::string> head;
  std::vector<std::string> what;
  std::string out, metric, goal, searcher;
  std::optional<std::uint32_t> trials;
  std::optional<int> concurrency;
  std::optional<std::uint64_t> seed;
  std::vector<std::string> changes, initial_trials, repeats;
  std::string warm_start;
  bool detaches = false;
};

struct ResumeOptions {
  std::string directory;
  std::optional<std::string> head;
  std::optional<std::uint32_t> trials;
  bool retries_failed = false, detaches = false;
};

constexpr const char* kDetachHelp = "run the sweep as a job, which continues after the terminal is closed";

bool is_sweep_file(const std::string& name) {
  std::string ending = fs::path(name).extension().string();
  return ending == ".yaml" || ending == ".yml" || ending == ".json";
}

sweep::PlanSource source_of_options(const SweepRunOptions& options) {
  std::vector<std::string> changes = options.changes;
  if (options.trials) changes.push_back("run_cap=" + std::to_string(*options.trials));
  if (options.concurrency) changes.push_back("troupe.concurrency=" + std::to_string(*options.concurrency));
  if (options.seed) changes.push_back("troupe.seed=" + std::to_string(*options.seed));
  if (!options.initial_trials.empty())
    changes.push_back("troupe.initial_trials=" + sweep::initial_trials_of(options.initial_trials));
  if (!options.repeats.empty()) changes.push_back("troupe.repeats=" + sweep::repeats_of(options.repeats));
  const std::string& first = options.what.front();
  if (is_sweep_file(first)) {
    if (options.what.size() > 1)
      throw UsageError(
          fmt::format("unexpected argument \"{}\" after the sweep file; use --set to override its values",
                      options.what[1]));
    if (!options.metric.empty()) changes.push_back("metric.name=" + options.metric);
    if (!options.goal.empty()) changes.push_back("metric.goal=" + options.goal);
    if (!options.searcher.empty()) changes.push_back("troupe.searcher=" + options.searcher);
    return source_of(first, std::move(changes));
  }
  if (options.what.size() < 2)
    throw UsageError(
        fmt::format("at least one parameter is required, as in `troupe sweep run {} lr=0.1,0.01`", first));
  if (!fs::exists(first) && !find_program(first))
    throw Failed(fmt::format("program {} not found in the current directory or in PATH", first));
  sweep::TypedSweep typed{
      first, {options.what.begin() + 1, options.what.end()}, options.metric, options.goal, options.searcher};
  for (const std::string& warning : sweep::warnings_of(typed)) fmt::print(stderr, "warning: {}\n", warning);
  return {"the command line", sweep::sweep_file_of(typed), fs::current_path().string(), std::move(changes)};
}

// Running the same command again continues its sweep. Results of other settings or other code must not pass
// for those of this command.
void check_is_same_sweep(const std::string& directory, const sweep::PlanSource& source, bool has_warm_start) {
  sweep::JournalReader stored(directory);
  auto refuse = [&](const std::string& difference) {
    throw Failed(
        fmt::format("{0} already contains a sweep, {1}; choose another --out, or continue that sweep with "
                    "`troupe sweep resume {0}`",
                    directory, difference));
  };
  std::error_code error;
  if (stored.source().text != source.text || stored.source().changes != source.changes ||
      !fs::equivalent(stored.source().directory, source.directory, error) ||
      stored.priors().empty() == has_warm_start)
    refuse("which has other settings");
  if (began_with_other_inputs(directory))
    throw Failed(fmt::format(
        "{0} contains the sweep of other inputs of this step; remove it, or add {0} to the step's outputs",
        directory));
  const sweep::CodeHistory& code = stored.state().code();
  for (const auto& file : sweep::CodeFiles(stored.plan(), code, directory).differences())
    if (code.digests.contains(file.first)) refuse("since whose start " + file.first + " has changed");
  if (code.version == 0 && !stored.state().trials().empty())
    fmt::print(stderr,
               "warning: {} has no record of its code, so its earlier trials may have run other code\n",
               directory);
}

// Before version 3, other rules found the metric in what a command prints and logs.
void warn_of_earlier_readings(const std::string& directory) {
  if (sweep::decode_record(sweep::plan_record(directory)).source.version >= 3) return;
  sweep::JournalReader stored(directory);
  if (stored.plan().command.empty() || stored.state().best() == nullptr || stored.view().over) return;
  fmt::print(
      stderr,
      "warning: an earlier release began this sweep, and may have read {} differently from the same output; "
      "old and new results are ranked together, so start a new sweep if they disagree\n",
      stored.plan().metric.name);
}

// The seed defaults to 0, so running a file again samples the same parameters.
void warn_if_repeated(const std::string& earlier, const sweep::PlanSource& source, const sweep::Plan& plan) {
  if (plan.states_seed || plan.searcher == "grid" || !fs::exists(sweep::journal_of(earlier))) return;
  try {
    if (sweep::decode_record(sweep::plan_record(earlier)).source.text != source.text) return;
  } catch (const Failure&) {
    return;  // An unreadable earlier sweep does not matter to this one.
  }
  fmt::print(
      stderr,
      "warning: this sweep starts with the same parameters as {0}, because both use seed 0; pass --seed N "
      "for others, or --warm-start {0}\n",
      earlier);
}

int resume(const ResumeOptions& options) {
  std::string directory = sweep_directory(options.directory);
  if (sweep::read_plan(sweep::decode_record(sweep::plan_record(directory)).source).is_tuner)
    throw Failed(fmt::format("the trials of {0} are a Python function; resume it with {1}", directory,
                             sweep::resume_command(directory)));
  if (options.trials || options.retries_failed) {
    sweep::JournalReader all(directory);
    sweep::View view = all.view();
    if (all.plan().pbt) throw Failed("--trials and --retry-failed do not apply to population-based training");
    if (options.trials && *options.trials < view.begun)
      throw Failed(fmt::format("--trials is the total number of trials, so it must be at least {}, got {}",
                               view.begun, *options.trials));
    if (options.trials && *options.trials % all.plan().repeats.size() != 0)
      throw Failed(fmt::format("--trials counts every repeat, so it must be a multiple of {}, got {}",
                               all.plan().repeats.size(), *options.trials));
    if (options.retries_failed && view.failed == view.diverged)
      std::printf("no trial has failed or timed out\n");
    sweep::Record record;
    record.kind = sweep::Record::Kind::reopen;
    record.max_trials = options.trials.value_or(0);
    record.retries_failed = options.retries_failed;
    if (options.trials || view.failed > view.diverged) sweep::amend_sweep(directory, record);
  }
  warn_of_earlier_readings(directory);
  return options.detaches ? detach(directory, options.head) : execute_sweep(directory, options.head);
}

int run(const SweepRunOptions& options) {
  sweep::PlanSource source = source_of_options(options);
  sweep::Plan plan = sweep::read_plan(source);
  if (plan.program.empty() && plan.command.empty())
    throw Failed(
        fmt::format("{}: program is missing; set it to the program that each trial runs", source.file));
  std::string directory = options.out;
  check_runnable(plan);
  // A detached sweep would fail where the user does not see it.
  bool runs_script =
      plan.command.size() > 2 && plan.command[1] == "${interpreter}" && plan.command[2] == "${program}";
  if (options.detaches && runs_script && !fs::exists(fs::path(plan.directory) / plan.program))
    throw Failed(fmt::format("program {} not found in {}", plan.program, plan.directory));
  if (!directory.empty() && fs::exists(sweep::journal_of(directory))) {
    check_is_same_sweep(directory, source, !options.warm_start.empty());
    fmt::print("continuing the sweep in {}\n", directory);
    return resume({.directory = directory, .head = options.head, .trials = {}, .detaches = options.detaches});
  }
  sweep::WarmStart warm_start;
  if (!options.warm_start.empty()) {
    warm_start = sweep::read_warm_start(sweep_directory(options.warm_start), plan);
    std::printf("%s\n", warm_start.summary.c_str());
  } else {
    warn_if_repeated(usual_directory(options.what.front()), source, plan);
  }
  if (directory.empty()) directory = sweep::claim_new_directory(usual_directory(options.what.front()));
  sweep::begin_sweep(directory, source, warm_start.priors);
  record_origin(directory);
  if (!options.detaches) return execute_sweep(directory, options.head);
  print_warnings(plan);
  return detach(directory, options.head);
}

}  // namespace

void check_runnable(const sweep::Plan& plan) {
  (void)sweep::command_line(plan, {.parameters = {}, .json_file = {}, .expands_variables = false});
  if (!plan.metric_pattern.empty()) (void)sweep::MetricPattern(plan.metric_pattern);
}

void print_warnings(const sweep::Plan& plan) {
  for (const std::string& warning : plan.warnings) std::fprintf(stderr, "warning: %s\n", warning.c_str());
}

sweep::PlanSource source_of(const std::string& file, std::vector<std::string> changes) {
  sweep::PlanSource source{file, text::to_utf8(read_sweep_file(file), file), "", std::move(changes)};
  source.directory = directory_for(file, sweep::read_plan(source).program);
  return source;
}

Run add_sweep_run(App& app) {
  auto options = std::make_shared<SweepRunOptions>();
  app.add_option("ARG", options->what, "sweep file, or program followed by its parameters as NAME=VALUES")
      ->required();
  add_head_option(app, options->head);
  add_value(app, options->metric, {"--metric", "NAME", "metric to optimize", "the file's metric"});
  limit_to(add_value(app, options->goal,
                     {"--goal", "GOAL", "optimization direction", "the file's goal, or minimize"}),
           {"minimize", "maximize"});
  add_value(app, options->searcher,
            {"--searcher", "NAME", "search algorithm: random, grid, sobol, tpe, bayes or cma-es",
             "the file's searcher; without a file, grid for lists of values and random otherwise"});
  add_value(app, options->out,
            {"--out", "DIR", "directory for the results; the same sweep in it continues",
             "a new directory in sweeps/"});
  add_integer(app, options->trials,
              {"--trials", "N", "maximum number of trials", "the file's run_cap, or no limit"}, 1,
              1'000'000'000);
  add_integer(
      app, options->concurrency,
      {"--concurrency", "N", "maximum number of concurrent trials", "the file's value, or as many as fit"}, 1,
      100'000);
  add_integer(app, options->seed, {"--seed", "N", "random seed", "the file's seed, or 0"}, 0);
  add_repeated(app, options->initial_trials,
               {"--initial-trial", "VALUES", "parameters to try first, such as lr=0.001,layers=2"});
  add_repeated(app, options->repeats,
               {"--repeat", "NAME=VALUES",
                "parameter over which each point is repeated and averaged, such as seed=1,2,3"});
  add_value(app, options->warm_start,
            {"--warm-start", "DIR", "earlier sweep whose results the search starts from", "none"});
  app.add_flag("--detach", options->detaches, kDetachHelp);
  add_value(app, options->changes, kSweepOverrides);
  set_help(app,
           {.examples = {"troupe sweep run sweep.yaml --trials 30",
                         "troupe sweep run train.py lr=0.1,0.01 layers=2,4 --metric loss",
                         "troupe sweep run train.py 'lr=loguniform(1e-5,0.1)' --metric loss --trials 20"}});
  return [options] { return run(*options); };
}

Run add_sweep_resume(App& app) {
  auto options = std::make_shared<ResumeOptions>();
  add_value(app, options->directory, kSweepDirectory);
  add_head_option(app, options->head);
  add_integer(app, options->trials,
              {"--trials", "N", "new maximum for the total number of trials", "unchanged"}, 1, 1'000'000'000);
  app.add_flag("--retry-failed", options->retries_failed, "run the failed and timed-out trials again");
  app.add_flag("--detach", options->detaches, kDetachHelp);
  set_help(app, {.examples = {"troupe sweep resume sweeps/train",
                              "troupe sweep resume --trials 100 --retry-failed"}});
  return [options] { return resume(*options); };
}

}  // namespace troupe::tools
