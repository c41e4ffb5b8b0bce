// troupe sweep run, troupe sweep resume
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
#include "tools/troupe/sweep/display.h"
#include "tools/troupe/sweep/sweep.h"
#include "troupe/program.h"
#include "troupe/runtime.h"

namespace troupe::tools {
namespace {

using namespace std::chrono_literals;
namespace fs = std::filesystem;

std::atomic<int> interruption{0};

std::string read_file(const std::string& path) {
  std::ifstream in(path, std::ios::binary);
  std::ostringstream text;
  if (!in || fs::is_directory(path)) throw Failed("cannot read " + path + ": is it there?");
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
  if (view.closed != sweep::kDone) std::printf("ended: %s\n", view.closed.c_str());
  if (view.best.trial != 0)
    std::printf("best %s: %s in trial %u\n  %s\n", plan.metric.name.c_str(),
                sweep::show_number(view.best.best).c_str(), view.best.trial, view.best.parameters.c_str());
  std::string paused = view.paused > 0 ? ", " + std::to_string(view.paused) + " paused" : "";
  std::printf("%u trials: %u complete, %u stopped early, %u failed%s; all of them in %s/trials.csv\n",
              view.begun, view.complete, view.stopped, view.failed, paused.c_str(), folder.c_str());
}

int conduct_programs(const std::string& folder) {
  Runtime runtime(program_arguments().count, program_arguments().values);
  for (int number : {SIGINT, SIGTERM}) ::signal(number, [](int which) { interruption = which; });
  sweep::Driver driver(fs::absolute(folder).string(), sweep::launch_programs());
  for (const std::string& key : driver.plan().unused)
    std::printf("%s means nothing here, and is left aside\n", key.c_str());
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
      std::printf("interrupted: asking the running trials to end\n");
      std::fflush(stdout);
      driver.interrupt();
      std::printf("go on with: troupe sweep resume %s\n", folder.c_str());
      return 128 + number;
    }
    std::this_thread::sleep_for(pause);
    pause = std::min<std::chrono::milliseconds>(2 * pause, 200ms);
  }
}

// Trials that are functions of the program: it runs them itself, and this command watches.
int watch_program(const std::string& folder, const sweep::Plan& plan) {
  std::string path = fs::absolute(folder).string();
  ChildProgram program({.command = {plan.program},
                        .environment = {"TROUPE_SWEEP=" + path},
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
    std::printf("interrupted; go on with: troupe sweep resume %s\n", folder.c_str());
    return 128 + interruption;
  }
  if (!view.over || program.status() != 0)
    throw Failed(plan.program + " " + program.ending() + " before the sweep was over" +
                 (said.empty() ? "" : ":\n" + said));
  print_end(view, plan, folder);
  return kOk;
}

int conduct(const std::string& folder) {
  sweep::Plan plan = sweep::read_plan(sweep::decode_record(sweep::plan_record(folder)).source);
  (void)sweep::is_asked_to_stop(folder);  // of an earlier time
  return plan.command.empty() ? watch_program(folder, plan) : conduct_programs(folder);
}

struct Options {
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
      throw UsageError("a sweep file has its parameters inside; others are set with --set: " +
                       options.what[1]);
    if (!options.metric.empty()) changes.push_back("metric.name=" + options.metric);
    if (!options.goal.empty()) changes.push_back("metric.goal=" + options.goal);
    if (!options.searcher.empty()) changes.push_back("troupe.searcher=" + options.searcher);
    return source_of(first, std::move(changes));
  }
  if (options.what.size() < 2)
    throw UsageError("which parameters? write: troupe sweep run " + first + " lr=0.1,0.01");
  if (!fs::exists(first) && !find_program(first))
    throw Failed("there is no program " + first + " here or in PATH");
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
    throw Failed(source.file + ": program is missing: what a trial runs");
  std::string folder = options.out.empty() ? new_folder(options.what.front()) : options.out;
  sweep::begin_sweep(folder, source);
  return conduct(folder);
}

}  // namespace

sweep::PlanSource source_of(const std::string& file, std::vector<std::string> changes) {
  sweep::PlanSource source{file, read_file(file), "", std::move(changes)};
  source.folder = folder_for(file, sweep::read_plan(source).program);
  return source;
}

Run add_sweep_run(CLI::App& app) {
  auto options = std::make_shared<Options>();
  app.add_option("WHAT", options->what,
                 "a sweep file; or a program and its parameters: train.py lr=0.1,0.01 n=int(1,9)")
      ->required();
  app.add_option("--metric", options->metric, "what trials report that counts");
  app.add_option("--goal", options->goal, "what is good of it")
      ->check(CLI::IsMember({"minimize", "maximize"}));
  app.add_option("--searcher", options->searcher, "random, grid, sobol, tpe, bayes or cma-es");
  app.add_option("--out", options->out, "the folder for its results; else one under sweeps/");
  app.add_option("--trials", options->trials, "how many; else run_cap of the file")
      ->check(CLI::Range(1U, 1'000'000'000U));
  app.add_option("--concurrency", options->concurrency,
                 "how many run at once; else as many as there is room for");
  app.add_option("--seed", options->seed, "of all random choices");
  app.add_option("--set", options->changes, "another value of the file: --set troupe.retries=2");
  return [options] { return run(*options); };
}

Run add_sweep_resume(CLI::App& app) {
  auto folder = std::make_shared<std::string>();
  app.add_option("FOLDER", *folder, "the sweep's folder; else the newest under sweeps/");
  return [folder] { return conduct(sweep_folder(*folder)); };
}

}  // namespace troupe::tools
