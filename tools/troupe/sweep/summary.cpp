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
  if (best == nullptr && plan.has_repeats())
    fmt::print("no point has completed all of its {} repeats\n", plan.repeats.size());
  if (best == nullptr) return;
  if (!all.state().pareto_front().empty()) return fmt::print("Pareto front:\n{}", pareto_table(all));
  std::string state;
  if (best->status != sweep::TrialStatus::complete)
    state = fmt::format(" ({} at step {})", to_string(best->status), best->step);
  fmt::print("best {}: {} in trial {}{}\n  {}\n", plan.metric.name, sweep::show_number(best->value),
             best->number, state, sweep::show(plan.parameters(best->number, best->at)));
  fmt::print("{}", describe_result(all, *best, "  "));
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

void warn_if_code_changed(const sweep::JournalReader& all, const std::string& directory) {
  const std::set<std::string>& changed = all.state().code().changed;
  if (changed.empty()) return;
  fmt::print(stderr,
             "warning: {}{} changed during the sweep, so trials of different code are ranked together; see "
             "the column code "
             "of trials.csv, and the copies in {}/code\n",
             *changed.begin(), changed.size() > 1 ? " and other files" : "", directory);
}

}  // namespace

std::string describe_result(const sweep::JournalReader& all, const sweep::TrialState& trial,
                            const std::string& indent) {
  if (all.plan().has_repeats()) {
    sweep::Repeats repeats = all.state().repeats(trial);
    return fmt::format("{}this is the mean of trials {} to {}, with a standard error of {:.3g}\n", indent,
                       repeats.trials.front().number, repeats.trials.back().number, repeats.standard_error);
  }
  constexpr std::size_t kMaxShown = 8;
  if (all.plan().ranks_by_last || trial.best_metrics.empty()) return {};
  sweep::Parameters metrics;
  for (const auto& [index, value] : trial.best_metrics)
    if (metrics.size() < kMaxShown) metrics.emplace_back(all.state().names()[index], value);
  return fmt::format("{}at step {}: {}{}\n", indent, trial.best_step, sweep::brief(metrics),
                     trial.best_metrics.size() > kMaxShown ? " ..." : "");
}

std::string describe_sharing(const sweep::JournalReader& all, const std::string& directory) {
  return fmt::format(
      "no trial is named the best, because {}; {}. If that was harmless, use `troupe sweep best "
      "--allow-shared {}`",
      all.state().sharing(), sweep::kSharingAdvice, directory);
}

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
    table.add(row);
  }
  return table.text();
}

int print_summary(const sweep::JournalReader& all, const std::string& directory) {
  sweep::View view = all.view();
  if (view.closed != sweep::kDone) fmt::print("sweep ended: {}\n", view.closed);
  bool has_sharing = !all.state().sharing().empty();
  has_sharing ? fmt::print(stderr, "{}\n", describe_sharing(all, directory)) : print_best(all, directory);
  warn_if_never_compared(all);
  warn_if_code_changed(all, directory);
  std::string others;
  for (auto [count, label] : {std::pair(view.timed_out, "timed out"), std::pair(view.diverged, "diverged"),
                              std::pair(view.paused, "paused"), std::pair(view.waiting, "unfinished")})
    if (count > 0) others += fmt::format(", {} {}", count, label);
  std::uint32_t failed = view.failed - view.timed_out - view.diverged;
  fmt::print("{} trials: {} complete, {} stopped early, {} failed{}; see {}/trials.csv\n", view.begun,
             view.complete, view.stopped, failed, others, directory);
  if (view.paused > 0 && view.closed == sweep::kDone)
    fmt::print("the paused trials are those that early stopping did not continue\n");
  if (failed > 0 && !all.plan().pbt)
    fmt::print("to run the failed trials again: troupe sweep resume --retry-failed {}\n", directory);
  return has_sharing || view.has_no_result() ? kFailed : kOk;
}

}  // namespace troupe::tools
