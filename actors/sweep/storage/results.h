// The result tables of a sweep, trials.csv and trials.jsonl. They are replaced atomically, so that a reader
// never sees a partial file.
//
// Owner: the controller. Thread: one at a time.
#pragma once

#include <chrono>
#include <string>

#include "actors/sweep/state/sweep_state.h"

namespace troupe::sweep {

class Results {
 public:
  Results(std::string directory, const Plan& plan) : directory_(std::move(directory)), plan_(plan) {}
  // Writes the tables if they are due. The interval grows with the time that writing takes. Throws Failure.
  void write(const SweepState& state, bool at_once);
  void expedite() { due_ = {}; }  // Makes the next write due.

 private:
  std::string column(const std::string& parameter, const SweepState& state) const;
  std::string csv(const SweepState& state) const;
  std::string json_lines(const SweepState& state) const;

  std::string directory_;
  const Plan& plan_;
  std::chrono::steady_clock::time_point due_{};
  bool final_ = false;
};

// Returns the JSON members for a trial's best step, its repeats and its code. Each starts with a comma.
std::string json_details(const Plan& plan, const SweepState& state, const TrialState& trial);

// One field of a CSV file (RFC 4180).
std::string csv_field(const std::string& text);

}  // namespace troupe::sweep
