#include "tools/troupe/sweep/summary.h"

#include <fmt/core.h>

#include <algorithm>
#include <filesystem>

#include "actors/sweep/storage/directory.h"
#include "tools/client/table.h"
#include "tools/troupe/command.h"

namespace troupe::tools {
namespace {

void print_best(const sweep::JournalReader& all, const std::string& directory) {
  const sweep::Plan& plan = all.plan();
  const sweep::TrialState* best = all.state().best();
  if (best == nullptr) return;
  if (!all.state().pareto_front().empty()) return fmt::print("Pareto front:\n{}", pareto_table(all));
  std::string state;
  if (best->status != sweep::TrialStatus::complete)
    state = fmt::format(" ({} at step {})", to_string(best->status), best->step);
  fmt::print("best {}: {} in trial {}{}\n  {}\n", plan.metric.name, sweep::show_number(best->value),
             best->number, state, sweep::show(plan.parameters(best->number, best->at)));
  std::string files = sweep::trial_directory_of(directory, best->number) + "/files";
  std::error_code error;
  if (!std::filesystem::is_empty(files, error) && !error) {
    fmt::print("  its files are in {}\n", files);
  } else if (!state.empty()) {
    fmt::print("  it saved no files in $TROUPE_TRIAL_DIR\n");
  }
}

void warn_if_never_compared(const sweep::JournalReader& all) {
  std::int64_t longest = 0;
  for (const sweep::TrialState& trial : all.state().trials()) longest = std::max(longest, trial.step);
  if (longest == 0 || longest >= all.plan().stopping.min) return;
  fmt::print(stderr,
             "warning: early stopping starts at step {}, but the longest trial had {} steps; a step is one "
             "report of "
             "{}, unless troupe.step_key names a counter\n",
             all.plan().stopping.min, longest, all.plan().metric.name);
}

}  // namespace

std::string pareto_table(const sweep::JournalReader& all) {
  std::vector<std::string> titles = {"TRIAL", all.plan().metric.name};
  for (const sweep::Metric& metric : all.plan().other_metrics) titles.push_back(metric.name);
  titles.emplace_back("PARAMETERS");
  Table table(titles);
  for (std::uint32_t number : all.state().pareto_front()) {
    const sweep::TrialState& trial = all.state().trials()[number - 1];
    std::vector<std::string> row = {std::to_string(number)};
    for (double value : all.state().objectives(trial)) row.push_back(sweep::show_number(value));
    row.push_back(sweep::show(all.plan().parameters(number, trial.at)));
    table.add(std::move(row));
  }
  return table.text();
}

int print_summary(const sweep::JournalReader& all, const std::string& directory) {
  sweep::View view = all.view();
  if (view.closed != sweep::kDone) fmt::print("sweep ended: {}\n", view.closed);
  print_best(all, directory);
  warn_if_never_compared(all);
  std::string others;
  for (auto [count, label] : {std::pair(view.timed_out, "timed out"), std::pair(view.diverged, "diverged"),
                              std::pair(view.paused, "paused"), std::pair(view.waiting, "unfinished")})
    if (count > 0) others += fmt::format(", {} {}", count, label);
  std::uint32_t failed = view.failed - view.timed_out - view.diverged;
  fmt::print("{} trials: {} complete, {} stopped early, {} failed{}; see {}/trials.csv\n", view.begun,
             view.complete, view.stopped, failed, others, directory);
  if (failed > 0 && !all.plan().pbt)
    fmt::print("to run the failed trials again: troupe sweep resume --retry-failed {}\n", directory);
  return view.has_no_result() ? kFailed : kOk;
}

}  // namespace troupe::tools
