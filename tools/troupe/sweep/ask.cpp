// troupe sweep ask, troupe sweep tell: for programs that run trials themselves.
#include <fmt/core.h>

#include <chrono>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <thread>

#include "actors/sweep/controller/controller.h"
#include "actors/sweep/storage/directory.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/sweep/sweep.h"
#include "troupe/errors.h"

namespace troupe::tools {
namespace {

struct AskOptions {
  std::string directory, file, state = "complete";
  std::uint32_t number = 0;
  std::vector<double> values;
};

// Another `ask` or `tell` holds the lock only briefly.
RecordFile lock_when_free(const std::string& directory) {
  for (int tries = 0; tries < 500; ++tries) {
    try {
      return sweep::lock_sweep(directory);
    } catch (const AlreadyExists&) {
      std::this_thread::sleep_for(std::chrono::milliseconds(20));
    }
  }
  return sweep::lock_sweep(directory);
}

int ask(const AskOptions& options) {
  if (options.file.empty() && !std::filesystem::exists(sweep::journal_of(options.directory)))
    throw Failed(
        fmt::format("no sweep found in {}; pass a sweep file with --file to start one", options.directory));
  std::filesystem::create_directories(options.directory);
  RecordFile lock = lock_when_free(options.directory);
  if (!options.file.empty() && !std::filesystem::exists(sweep::journal_of(options.directory)))
    sweep::begin_sweep(options.directory, source_of(options.file, {}));
  sweep::SweepController controller(options.directory, true);
  sweep::Message message;
  message.wants_next = true;
  sweep::Assignment next = controller.handle_message(message).next;
  if (next.trial == 0)
    throw Failed(controller.state().over()
                     ? "the sweep has finished: no trials are left"
                     : "no trial is available yet: report the running trials with `troupe sweep tell` first");
  std::printf("{\"number\": %u, \"params\": %s}\n", next.trial,
              to_json(controller.plan().parameters(next.trial, next.at)).c_str());
  return kOk;
}

int tell(const AskOptions& options) {
  RecordFile lock = lock_when_free(options.directory);
  sweep::SweepController controller(options.directory, true);
  const auto& trials = controller.state().trials();
  if (options.number == 0 || options.number > trials.size())
    throw Failed(fmt::format("trial {} not found; the sweep has {} trials", options.number, trials.size()));
  const sweep::TrialState& trial = trials[options.number - 1];
  if (trial.status != sweep::TrialStatus::running)
    throw Failed(
        fmt::format("trial {} is not running: its state is {}", options.number, to_string(trial.status)));
  if (options.values.empty() && options.state == "complete")
    throw Failed("VALUE is required unless --state is pruned or fail");
  sweep::Message message;
  message.trial = trial.number;
  message.attempt = trial.attempt;
  std::int64_t step = trial.step;
  const sweep::Plan& plan = controller.plan();
  std::size_t objectives = 1 + plan.other_metrics.size();
  if (options.values.size() % objectives != 0)
    throw Failed(fmt::format("VALUE must be given once for each of the {} metrics, got {} values", objectives,
                             options.values.size()));
  for (std::size_t i = 0; i < options.values.size(); ++i) {
    if (i % objectives == 0) message.reports.push_back({++step, {}});
    const sweep::Metric& metric = i % objectives == 0 ? plan.metric : plan.other_metrics[i % objectives - 1];
    message.reports.back().metrics.emplace_back(metric.name, options.values[i]);
  }
  message.ended = true;
  message.ending = options.state == "fail" ? sweep::Ending::failed : sweep::Ending::complete;
  if (options.state == "pruned") message.ending = sweep::Ending::stopped;
  if (options.state == "fail") message.note = "reported as failed by `troupe sweep tell`";
  (void)controller.handle_message(message);
  (void)controller.view();
  return kOk;
}

}  // namespace

Run add_sweep_ask(App& app) {
  auto options = std::make_shared<AskOptions>();
  app.add_option("DIR", options->directory, "directory of the sweep")->required();
  add_value(app, options->file, {"--file", "FILE", "sweep file, required if DIR has no sweep yet", "none"});
  set_help(app, {.examples = {"troupe sweep ask my_sweep --file sweep.yaml"}});
  return [options] { return ask(*options); };
}

Run add_sweep_tell(App& app) {
  auto options = std::make_shared<AskOptions>();
  app.add_option("DIR", options->directory, "directory of the sweep")->required();
  add_integer(app, options->number, {"NUMBER", "", "trial number from `troupe sweep ask`"}, 0, UINT32_MAX)
      ->required();
  app.add_option("VALUE", options->values, "value of each metric, for one or more steps")
      ->check([](const std::string& input) -> std::string {
        double value = 0;
        if (input.empty() || parse_option_value(input, value)) return {};
        return fmt::format("expected a number, got \"{}\"", input);
      });
  limit_to(add_value(app, options->state, {"--state", "STATE", "final state of the trial"}),
           {"complete", "pruned", "fail"});
  set_help(app,
           {.examples = {"troupe sweep tell my_sweep 1 0.93", "troupe sweep tell my_sweep 2 --state fail"}});
  return [options] { return tell(*options); };
}

}  // namespace troupe::tools
