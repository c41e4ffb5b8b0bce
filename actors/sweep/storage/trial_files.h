// Decides what happens to the files that trials save: it removes all but those of the best trials, and copies
// checkpoints for population-based training.
//
// The controller owns it, and only the controller's thread may use it. Call it only after the journal has the
// records that its decisions depend on.
#pragma once

#include <set>
#include <string>

#include "actors/sweep/state/sweep_state.h"

namespace troupe::sweep {

class TrialFiles {
 public:
  // `plan` and `state` must outlive it.
  TrialFiles(std::string directory, const Plan& plan, const SweepState& state)
      : directory_(std::move(directory)), plan_(plan), state_(state) {}

  // Call it when no process of the trial is running.
  void review(const TrialState& trial);
  // Gives a member of a population the checkpoint with which its generation starts, also when the generation
  // is repeated. Call it before `start` is applied. Returns false if the parent saved nothing. Throws
  // std::filesystem_error.
  bool prepare_generation(const Record& start) const;

 private:
  void keep_if_good(const TrialState& trial);
  void remove_files(std::uint32_t trial) const;

  std::string directory_;
  const Plan& plan_;
  const SweepState& state_;
  std::set<std::pair<double, std::uint32_t>> kept_;  // The best trials, by loss.
  std::set<std::uint32_t> spared_;                   // Other trials on the Pareto front.
};

}  // namespace troupe::sweep
