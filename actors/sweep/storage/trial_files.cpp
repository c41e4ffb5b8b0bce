#include "actors/sweep/storage/trial_files.h"

#include <algorithm>
#include <cmath>
#include <filesystem>

#include "actors/sweep/storage/directory.h"
#include "actors/sweep/storage/saved_models.h"

namespace troupe::sweep {
namespace {

namespace fs = std::filesystem;

void replace_directory(const std::string& source, const std::string& target) {
  fs::remove_all(target);
  fs::create_directories(target);
  if (fs::exists(source))
    fs::copy(source, target, fs::copy_options::recursive | fs::copy_options::copy_symlinks);
}

}  // namespace

void TrialFiles::remove_files(std::uint32_t trial) const {
  std::error_code ignored;
  fs::remove_all(trial_directory_of(directory_, trial) + "/files", ignored);
}

void TrialFiles::review(const TrialState& trial) {
  if (has_ended(trial.status) && !plan_.command.empty())
    remove_own_versions(trial_directory_of(directory_, trial.number));
  if (!has_ended(trial.status) || plan_.metric.name.empty()) return;
  if (!plan_.has_repeats()) return keep_if_good(trial);
  Repeats repeats = state_.repeats(trial);
  if (!repeats.have_ended) return;
  // After `resume --retry-failed`, the point may become the best one, and its complete repeats do not run
  // again.
  bool can_be_retried = std::ranges::any_of(repeats.trials, [](const TrialState& repeat) {
    return repeat.status == TrialStatus::failed || repeat.status == TrialStatus::timed_out;
  });
  for (const TrialState& repeat : repeats.trials)
    if (!can_be_retried || repeat.status != TrialStatus::complete) keep_if_good(repeat);
}

void TrialFiles::keep_if_good(const TrialState& trial) {
  std::error_code ignored;
  if (plan_.pbt) fs::remove_all(trial_directory_of(directory_, trial.number) + "/start", ignored);
  kept_.emplace(std::isnan(trial.value) ? HUGE_VAL : plan_.metric.loss(trial.value), trial.number);
  if (kept_.size() <= plan_.keep * plan_.repeats.size()) return;
  spared_.insert(kept_.extract(std::prev(kept_.end())).value().second);
  std::vector<std::uint32_t> front = plan_.keep > 0 ? state_.pareto_front() : std::vector<std::uint32_t>();
  std::erase_if(spared_, [&](std::uint32_t number) {
    if (std::find(front.begin(), front.end(), number) != front.end()) return false;
    remove_files(number);
    return true;
  });
}

bool TrialFiles::prepare_generation(const Record& start) const {
  std::string own = trial_directory_of(directory_, start.trial);
  bool is_new = start.trial > state_.trials().size();
  if (!is_new && state_.trials()[start.trial - 1].status == TrialStatus::waiting) {
    replace_directory(own + "/start", own + "/files");
    return true;
  }
  if (start.parent != 0)
    replace_directory(trial_directory_of(directory_, start.parent) + "/files", own + "/files");
  if (!is_new || start.parent != 0) replace_directory(own + "/files", own + "/start");
  return start.parent == 0 || !fs::is_empty(own + "/files");
}

}  // namespace troupe::sweep
