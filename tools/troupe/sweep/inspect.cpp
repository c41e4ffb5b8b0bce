// troupe sweep status, best, trials, stop: they use only the sweep's directory, wherever the sweep runs.
#include <fmt/core.h>

#include <cmath>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <thread>

#include "actors/sweep/controller/view.h"
#include "actors/sweep/storage/directory.h"
#include "actors/sweep/storage/results.h"
#include "core/text/units.h"
#include "tools/client/table.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/metadata.h"
#include "tools/troupe/sweep/display.h"
#include "tools/troupe/sweep/origin.h"
#include "tools/troupe/sweep/summary.h"
#include "tools/troupe/sweep/sweep.h"
#include "troupe/serve.h"

namespace troupe::tools {
namespace {

namespace fs = std::filesystem;

std::string json_of(const sweep::JournalReader& all, const sweep::TrialState& trial,
                    const std::string& directory) {
  std::string out =
      fmt::format(R"({{"trial":{},"state":"{}","best":{},"value":{},"step":{},"parameters":{})", trial.number,
                  to_string(trial.status), sweep::json_number(trial.best), sweep::json_number(trial.value),
                  trial.step, to_json(all.plan().parameters(trial.number, trial.at)));
  out +=
      ",\"directory\":" + sweep::quote_json(sweep::trial_directory_of(fs::absolute(directory), trial.number));
  out += sweep::json_details(all.plan(), all.state(), trial);
  if (all.plan().other_metrics.empty()) return out + "}";
  std::string values;
  for (double value : all.state().objectives(trial))
    values += (values.empty() ? "" : ",") + sweep::json_number(value);
  return out + ",\"values\":[" + values + "]}";
}

struct InspectOptions {
  std::string directory, model;
  std::vector<std::string> facts;
  bool json = false, watch = false, allows_shared = false;
  std::size_t max = 0;
};

std::shared_ptr<InspectOptions> options_of(App& app, bool has_json = true) {
  auto options = std::make_shared<InspectOptions>();
  add_value(app, options->directory, kSweepDirectory);
  if (has_json) app.add_flag("--json", options->json, "print JSON");
  set_help(app, {.examples = {command_path(app), command_path(app) + " sweeps/train"}});
  return options;
}

int status(const InspectOptions& options) {
  std::string directory = sweep_directory(options.directory);
  sweep::JournalReader all(directory);
  sweep::View view = all.view();
  if (options.json) {
    std::string best = view.best.trial == 0 ? "null" : json_of(all, *all.state().best(), directory);
    std::printf(
        "{\"folder\":%s,\"begun\":%u,\"running\":%zu,\"complete\":%u,\"stopped\":%u,\"paused\":%u,\"failed\":"
        "%u,\"timed_out\":%u,\"diverged\":%u,"
        "\"driven\":%s,\"ended\":%s,\"best\":%s,\"sharing\":%s}\n",
        sweep::quote_json(directory).c_str(), view.begun, view.running.size(), view.complete, view.stopped,
        view.paused, view.failed, view.timed_out, view.diverged,
        sweep::is_driven(directory) ? "true" : "false",
        view.closed.empty() ? "null" : sweep::quote_json(view.closed).c_str(), best.c_str(),
        all.state().sharing().empty() ? "null" : sweep::quote_json(all.state().sharing()).c_str());
    return kOk;
  }
  SweepDisplay display(all.plan(), directory);
  for (;;) {
    display.show(view);
    bool is_interrupted = view.closed.empty() && !sweep::is_driven(directory);
    if (is_interrupted || !options.watch || !view.closed.empty()) {
      display.keep();
      if (!all.state().sharing().empty()) fmt::print("{}\n", describe_sharing(all, directory));
      if (is_interrupted)
        std::printf("the sweep is not running; resume it with `%s`\n",
                    sweep::resume_command(directory).c_str());
      return kOk;
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(500));
    all.read_new_records();
    view = all.view();
  }
}

// Pushes the trial's files as the next version of a model, with metadata about their origin.
void push(const InspectOptions& options, const sweep::JournalReader& all, const sweep::TrialState& trial,
          const std::string& directory) {
  fs::path files = fs::path(sweep::trial_directory_of(directory, trial.number)) / "files";
  std::error_code none;
  if (fs::is_empty(files, none) || none)
    throw Failed(
        fmt::format("trial {} saved no files; a trial must write its model to $TROUPE_TRIAL_DIR "
                    "(Trial::directory() in C++)",
                    trial.number));
  std::vector<fs::path> entries(fs::directory_iterator(files), {});
  std::vector<std::pair<std::string, std::string>> facts = {
      {"sweep", fs::absolute(directory).string()},
      {"trial", std::to_string(trial.number)},
      {all.plan().metric.name, sweep::show_number(trial.value)}};
  for (const auto& [name, value] : all.plan().parameters(trial.number, trial.at))
    facts.emplace_back(name, show(value));
  for (auto& fact : parse_metadata(options.facts)) facts.push_back(std::move(fact));
  bool is_one_file = entries.size() == 1 && !fs::is_directory(entries[0]);
  auto number = serve::push(options.model, (is_one_file ? entries[0] : files).string(), facts);
  std::printf("%s version %u\nserve it with: troupe serve deploy %s\n", options.model.c_str(), number,
              options.model.c_str());
}

int best(const InspectOptions& options) {
  std::string directory = sweep_directory(options.directory);
  sweep::JournalReader all(directory);
  const sweep::TrialState* found = all.state().best();
  if (all.plan().metric.name.empty())
    throw Failed("the sweep has no metric, so no trial is the best; see `troupe sweep trials`");
  if (found == nullptr)
    throw Failed(fmt::format("no trial has a result for {}; failed and diverged trials do not count",
                             all.plan().metric.name));
  if (!all.state().sharing().empty() && !options.allows_shared)
    throw Failed(describe_sharing(all, directory));
  std::vector<std::uint32_t> front = all.state().pareto_front();
  if (front.size() > 1 && !options.model.empty())
    throw Failed(fmt::format(
        "--push requires a single best trial, but the Pareto front has {}; choose one and push its "
        "files with `troupe model push`",
        front.size()));
  if (options.json) {
    if (front.empty()) front = {found->number};
    for (std::uint32_t number : front)
      std::printf("%s\n", json_of(all, all.state().trials()[number - 1], directory).c_str());
  } else if (!front.empty()) {
    std::fputs(pareto_table(all).c_str(), stdout);
  } else {
    std::printf("trial %u: %s = %s\n%s\n", found->number, all.plan().metric.name.c_str(),
                sweep::show_number(found->value).c_str(),
                sweep::show(all.plan().parameters(found->number, found->at)).c_str());
    std::fputs(describe_result(all, *found, "").c_str(), stdout);
  }
  if (!options.model.empty()) push(options, all, *found, directory);
  return kOk;
}

int trials(const InspectOptions& options) {
  std::string directory = sweep_directory(options.directory);
  sweep::JournalReader all(directory);
  std::vector<std::string> titles = {"TRIAL", "STATE", all.plan().ranks_by_last ? "LAST" : "BEST",
                                     "STEP",  "TIME",  "PARAMETERS"};
  if (all.plan().averaged_reports > 1)
    titles[2] = fmt::format("MEAN OF LAST {}", all.plan().averaged_reports);
  if (all.plan().has_repeats()) titles.insert(titles.begin() + 3, {"MEAN", "STANDARD ERROR"});
  Table table(titles);
  auto cell = [](double value) { return std::isnan(value) ? "-" : sweep::show_number(value); };
  for (const auto& trial : all.state().trials()) {
    if (options.json) {
      std::printf("%s\n", json_of(all, trial, directory).c_str());
      continue;
    }
    std::vector<std::string> row = {
        std::to_string(trial.number),      to_string(trial.status),
        cell(trial.own_value(all.plan())), std::to_string(trial.step),
        text::format_duration(trial.took), sweep::show(all.plan().parameters(trial.number, trial.at))};
    if (all.plan().has_repeats())
      row.insert(row.begin() + 3, {cell(trial.value), cell(all.state().repeats(trial).standard_error)});
    table.add(row);
  }
  if (!options.json) std::fputs(table.text().c_str(), stdout);
  return kOk;
}

int stop(const InspectOptions& options) {
  std::string directory = sweep_directory(options.directory);
  if (!sweep::ask_to_stop(directory)) throw Failed(fmt::format("the sweep in {} is not running", directory));
  // Waits for the trials' grace period, so that the sweep can be resumed immediately afterward.
  std::int64_t timeout = sweep::JournalReader(directory).plan().grace_period.count() + 25;
  for (int tries = 0; sweep::is_driven(directory); ++tries) {
    if (tries == 10 * timeout)
      throw Failed(fmt::format(
          "the sweep is still running {}s after the stop request; its trials are slow to exit", timeout));
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  std::printf("stopped; resume with: %s\n", sweep::resume_command(directory).c_str());
  return kOk;
}

}  // namespace

std::string sweep_directory(const std::string& named) {
  if (!named.empty()) {
    if (!fs::exists(sweep::journal_of(named))) throw Failed(fmt::format("no sweep found in {}", named));
    return named;
  }
  std::string newest;
  std::pair<bool, fs::file_time_type> latest;  // Jobs that run side by side each get their own sweep.
  std::error_code none;
  for (const auto& entry : fs::directory_iterator("sweeps", none)) {
    std::pair time(began_in_this_job(entry.path().string()),
                   fs::last_write_time(sweep::journal_of(entry.path().string()), none));
    if (none || (!newest.empty() && time <= latest)) continue;
    newest = entry.path().string();
    latest = time;
  }
  if (newest.empty()) throw Failed("no sweep found in sweeps/; pass the sweep's directory as DIR");
  return newest;
}

Run add_sweep_status(App& app) {
  auto options = options_of(app);
  app.add_flag("--watch", options->watch, "refresh until the sweep finishes");
  return [options] { return status(*options); };
}
Run add_sweep_best(App& app) {
  auto options = options_of(app);
  add_value(app, options->model,
            {"--push", "MODEL", "model that receives the best trial's files as a new version", "none"});
  add_repeated(app, options->facts,
               {"--metadata", "KEY=VALUE", "metadata to store with the version that --push creates"})
      ->needs("--push");
  app.add_flag("--allow-shared", options->allows_shared,
               "name the best trial although trials have read each other's files");
  return [options] { return best(*options); };
}
Run add_sweep_trials(App& app) {
  return [options = options_of(app)] { return trials(*options); };
}
Run add_sweep_stop(App& app) {
  return [options = options_of(app, false)] { return stop(*options); };
}

}  // namespace troupe::tools
