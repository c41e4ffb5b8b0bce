// troupe sweep run, troupe sweep resume
#include <fmt/core.h>
#include <signal.h>

#include <atomic>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <memory>
#include <sstream>
#include <thread>
#include <utility>

#include "actors/sweep/driver.h"
#include "actors/sweep/folder.h"
#include "actors/sweep/plan/typed_sweep.h"
#include "core/os/process.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/client/head_client.h"
#include "tools/troupe/sweep/display.h"
#include "tools/troupe/sweep/sweep.h"
#include "troupe/program.h"
#include "troupe/runtime.h"
#include "troupe/text.h"

namespace troupe::tools {
namespace {

using namespace std::chrono_literals;
namespace fs = std::filesystem;

std::atomic<int> interruption{0};

std::string read_file(const std::string& path) {
  std::ifstream in(path, std::ios::binary);
  std::ostringstream text;
  if (!in || fs::is_directory(path)) throw Failed(fmt::format("cannot read the sweep file {}", path));
  text << in.rdbuf();
  return text.str();
}

// sweeps/NAME, or sweeps/NAME-2 when there is one.
std::string new_folder(const std::string& file) {
  std::string base = "sweeps/" + fs::path(file).stem().string(), out = base;
  for (int n = 2; fs::exists(out); ++n) out = base + "-" + std::to_string(n);
  return out;
}

// Programs are named as seen from the sweep file, or else from here.
std::string folder_for(const std::string& file, const std::string& program) {
  fs::path beside = fs::absolute(file).parent_path();
  return !program.empty() && fs::exists(beside / program) ? beside.string() : fs::current_path().string();
}

void print_end(const sweep::View& view, const sweep::Plan& plan, const std::string& folder) {
  if (view.closed != sweep::kDone) std::printf("sweep ended: %s\n", view.closed.c_str());
  if (view.best.trial != 0)
    std::printf("best %s: %s in trial %u\n  %s\n", plan.metric.name.c_str(),
                sweep::show_number(view.best.best).c_str(), view.best.trial, view.best.parameters.c_str());
  std::string paused = view.paused > 0 ? ", " + std::to_string(view.paused) + " paused" : "";
  std::printf("%u trials: %u complete, %u stopped early, %u failed%s; see %s/trials.csv\n", view.begun,
              view.complete, view.stopped, view.failed, paused.c_str(), folder.c_str());
}

int conduct_programs(const std::string& folder, const std::optional<std::string>& head) {
  Runtime runtime(program_arguments().count, program_arguments().values, {},
                  RuntimeOptions().head(head.value_or("")));
  for (int number : {SIGINT, SIGTERM}) ::signal(number, [](int which) { interruption = which; });
  sweep::Driver driver(fs::absolute(folder).string(), sweep::launch_programs());
  for (const std::string& key : driver.plan().unused)
    std::printf("ignoring the key %s, which Troupe does not use\n", key.c_str());
  SweepDisplay display(driver.plan(), folder);
  auto pause = 10ms;
  for (;;) {
    sweep::View view = driver.turn();
    display.show(view);
    if (view.over) {
      display.end();
      print_end(view, driver.plan(), folder);
      return view.complete + view.stopped > 0 || view.failed == 0 ? kOk : kFailed;
    }
    int number = sweep::is_asked_to_stop(folder) ? SIGTERM : interruption.load();
    if (number != 0) {
      display.end();
      std::printf("interrupted: stopping the running trials\n");
      std::fflush(stdout);
      driver.interrupt();
      std::printf("resume with: troupe sweep resume %s\n", folder.c_str());
      return 128 + number;
    }
    std::this_thread::sleep_for(pause);
    pause = std::min<std::chrono::milliseconds>(2 * pause, 200ms);
  }
}

// Trials that are functions of the program: it runs them itself, and this command watches.
int watch_program(const std::string& folder, const sweep::Plan& plan,
                  const std::optional<std::string>& head) {
  std::vector<std::string> environment = {"TROUPE_SWEEP=" + fs::absolute(folder).string()};
  if (head) environment.push_back("TROUPE_HEAD=" + *head);
  ChildProgram program({.command = {plan.program},
                        .environment = environment,
                        .folder = plan.folder,
                        .ends_with_thread = true});
  for (int number : {SIGINT, SIGTERM}) ::signal(number, [](int which) { interruption = which; });
  sweep::Onlooker all(folder);
  SweepDisplay display(plan, folder);
  std::string said;
  bool runs = true, is_ending = false;
  while (runs) {
    runs = program.runs(200ms, [&](std::string_view text) {
      (said += text).erase(0, said.size() - std::min<std::size_t>(said.size(), 4096));
    });
    all.look();
    display.show(all.view());
    if (sweep::is_asked_to_stop(folder)) interruption = SIGTERM;
    if (interruption != 0 && !std::exchange(is_ending, true)) program.end();
  }
  display.end();
  sweep::View view = all.view();
  if (interruption != 0) {
    std::printf("interrupted; resume with: troupe sweep resume %s\n", folder.c_str());
    return 128 + interruption;
  }
  if (!view.over || program.status() != 0)
    throw Failed(fmt::format("{} {} before the sweep finished{}", plan.program, program.ending(),
                             said.empty() ? "" : ":\n" + said));
  print_end(view, plan, folder);
  return kOk;
}

int conduct(const std::string& folder, const std::optional<std::string>& head) {
  sweep::Plan plan = sweep::read_plan(sweep::decode_record(sweep::plan_record(folder)).source);
  (void)sweep::is_asked_to_stop(folder);  // of an earlier time
  return plan.command.empty() ? watch_program(folder, plan, head) : conduct_programs(folder, head);
}

struct Options {
  std::optional<std::string> head;
  std::vector<std::string> what;
  std::string out, metric, goal, searcher;
  std::optional<std::uint32_t> trials;
  std::optional<int> concurrency;
  std::optional<std::uint64_t> seed;
  std::vector<std::string> changes;
};

bool is_sweep_file(const std::string& name) {
  std::string ending = fs::path(name).extension().string();
  return ending == ".yaml" || ending == ".yml" || ending == ".json";
}

sweep::PlanSource source_of_options(const Options& options) {
  std::vector<std::string> changes = options.changes;
  if (options.trials) changes.push_back("run_cap=" + std::to_string(*options.trials));
  if (options.concurrency) changes.push_back("troupe.concurrency=" + std::to_string(*options.concurrency));
  if (options.seed) changes.push_back("troupe.seed=" + std::to_string(*options.seed));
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
  std::vector<std::string> parameters(options.what.begin() + 1, options.what.end());
  return {
      "the command line",
      sweep::sweep_file_of({first, std::move(parameters), options.metric, options.goal, options.searcher}),
      fs::current_path().string(), std::move(changes)};
}

int run(const Options& options) {
  sweep::PlanSource source = source_of_options(options);
  sweep::Plan plan = sweep::read_plan(source);
  if (plan.program.empty() && plan.command.empty())
    throw Failed(
        fmt::format("{}: program is missing; set it to the program that each trial runs", source.file));
  std::string folder = options.out.empty() ? new_folder(options.what.front()) : options.out;
  sweep::begin_sweep(folder, source);
  return conduct(folder, options.head);
}

}  // namespace

sweep::PlanSource source_of(const std::string& file, std::vector<std::string> changes) {
  // The journal stores the text as JSON, which cannot hold other encodings.
  sweep::PlanSource source{file, text::to_utf8(read_file(file)), "", std::move(changes)};
  source.folder = folder_for(file, sweep::read_plan(source).program);
  return source;
}

Run add_sweep_run(CLI::App& app) {
  auto options = std::make_shared<Options>();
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
  add_value(app, options->out, {"--out", "DIR", "directory for the results", "a new directory in sweeps/"});
  add_integer(app, options->trials,
              {"--trials", "N", "maximum number of trials", "the file's run_cap, or no limit"}, 1,
              1'000'000'000);
  add_integer(
      app, options->concurrency,
      {"--concurrency", "N", "maximum number of concurrent trials", "the file's value, or as many as fit"}, 1,
      100'000);
  add_integer(app, options->seed, {"--seed", "N", "random seed", "the file's seed, or 0"}, 0);
  add_value(app, options->changes, kSweepOverrides);
  set_help(app,
           {.examples = {"troupe sweep run sweep.yaml --trials 30",
                         "troupe sweep run train.py lr=0.1,0.01 layers=2,4 --metric loss",
                         "troupe sweep run train.py 'lr=loguniform(1e-5,0.1)' --metric loss --trials 20"}});
  return [options] { return run(*options); };
}

Run add_sweep_resume(CLI::App& app) {
  auto folder = std::make_shared<std::string>();
  auto head = std::make_shared<std::optional<std::string>>();
  add_value(app, *folder, kSweepDirectory);
  add_head_option(app, *head);
  set_help(app, {.examples = {"troupe sweep resume sweeps/train"}});
  return [folder, head] { return conduct(sweep_folder(*folder), *head); };
}

}  // namespace troupe::tools
