// troupe sweep preview: prints the trials of a sweep file without running them.
#include <fmt/core.h>

#include <cstdio>
#include <memory>

#include "actors/sweep/controller/view.h"
#include "actors/sweep/stopping/rules.h"
#include "actors/sweep/trial/command_line.h"
#include "tools/client/table.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/sweep/sweep.h"

namespace troupe::tools {
namespace {

void print_steps(const char* what, const std::vector<std::int64_t>& steps) {
  std::printf("%s", what);
  for (std::size_t i = 0; i < steps.size() && i < 12; ++i)
    std::printf("%s %lld", i == 0 ? "" : ",", static_cast<long long>(steps[i]));
  std::printf("%s\n", steps.size() > 12 ? ", …" : "");
}

void print_brackets(const sweep::HyperbandOptions& options) {
  Table table({"BRACKET", "TRIALS", "STEPS", "TOTAL STEPS"});
  std::int64_t sum = 0;
  auto brackets = sweep::hyperband_brackets(options);
  for (std::size_t b = 0; b < brackets.size(); ++b) {
    std::int64_t before = 0;
    for (const sweep::Rung& rung : brackets[b]) {
      std::int64_t steps = rung.trials * (rung.steps - before);
      table.add({std::to_string(b + 1), std::to_string(rung.trials), std::to_string(rung.steps),
                 std::to_string(steps)});
      before = rung.steps;
      sum += steps;
    }
  }
  std::printf("%s%lld steps in total, if paused trials resume from their checkpoints\n", table.text().c_str(),
              static_cast<long long>(sum));
}

// Quotes the words as a POSIX shell needs it.
std::string shell_text(const std::vector<std::string>& words) {
  constexpr const char* kPlain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+=/.,:@%";
  std::string out;
  for (const std::string& word : words) {
    std::string quoted = "'";
    for (char letter : word) quoted += letter == '\'' ? std::string("'\\''") : std::string(1, letter);
    out += out.empty() ? "" : " ";
    out += !word.empty() && word.find_first_not_of(kPlain) == word.npos ? word : quoted + "'";
  }
  return out;
}

void print_first_trials(const sweep::Plan& plan) {
  std::printf("first three trials:\n");
  sweep::SweepState state(plan);
  std::vector<std::string> command;
  for (int i = 0; i < 3; ++i) {
    std::optional<sweep::Record> record = state.next();
    if (!record) break;
    state.apply(*record);
    sweep::Parameters parameters = plan.parameters(record->trial, record->at);
    std::printf("  %s\n", sweep::show(parameters).c_str());
    if (i == 0)
      command =
          sweep::command_line(plan, {parameters, "DIR/parameters.json", "1", "DIR/files", "PORT", false});
  }
  if (!command.empty()) std::printf("first command:\n  %s\n", shell_text(command).c_str());
}

int preview(const std::string& file, const std::vector<std::string>& changes) {
  using Kind = sweep::Stopping::Kind;
  sweep::Plan plan = sweep::read_plan({file, read_sweep_file(file), "", changes});
  check_runnable(plan);
  print_warnings(plan);
  std::printf("searcher: %s\n", plan.searcher.c_str());
  if (plan.space.places() != 0)
    std::printf("grid points: %llu\n", static_cast<unsigned long long>(plan.space.combinations()));
  if (plan.trials != 0) std::printf("trials: at most %u\n", plan.trials);
  if (plan.has_repeats()) fmt::print("repeats of each point: {}\n", plan.repeats.size());
  const sweep::Stopping& stopping = plan.stopping;
  auto eta = static_cast<std::int64_t>(stopping.eta);
  if (plan.pbt)
    fmt::print("population-based training: {} trials at a time for {} steps, compared every {} steps\n",
               plan.pbt->population_size, plan.pbt->max_steps, plan.pbt->perturbation_interval);
  if (stopping.kind == Kind::bands)
    print_steps("early stopping at steps",
                sweep::band_steps({stopping.min, stopping.max, stopping.brackets, stopping.eta, false}));
  if (stopping.kind == Kind::asha)
    print_steps(stopping.promote ? "trials pause at steps" : "early stopping at steps",
                sweep::rung_steps({stopping.min, stopping.max, eta}));
  if (stopping.kind == Kind::median)
    std::printf("early stopping for trials that are worse than the median of earlier trials\n");
  if (stopping.kind == Kind::hyperband) print_brackets({stopping.min, stopping.max, eta});
  print_first_trials(plan);
  return kOk;
}

}  // namespace

Run add_sweep_preview(App& app) {
  auto file = std::make_shared<std::string>();
  auto changes = std::make_shared<std::vector<std::string>>();
  app.add_option("FILE", *file, "sweep file")->required();
  add_value(app, *changes, kSweepOverrides);
  set_help(app, {.examples = {"troupe sweep preview sweep.yaml"}});
  return [file, changes] { return preview(*file, *changes); };
}

}  // namespace troupe::tools
