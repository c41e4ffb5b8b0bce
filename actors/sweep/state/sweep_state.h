// The state of a sweep: the reports of its trials, and the decisions that follow from them.
//
// It is pure: it has no I/O and no clock. A decision takes effect when its record is applied, so replaying a
// journal restores the same state. Owner: the controller or a reader of the journal. Thread: one at a time.
#pragma once

#include <deque>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "actors/sweep/state/directive.h"
#include "actors/sweep/state/pareto.h"
#include "actors/sweep/state/population.h"
#include "actors/sweep/state/proposer.h"
#include "actors/sweep/state/record.h"
#include "actors/sweep/state/repeats.h"
#include "actors/sweep/state/trial_state.h"

namespace troupe::sweep {

class SweepState {
 public:
  static constexpr std::size_t kMaxMetrics = 1024;  // Further names are not recorded, except for objectives.

  explicit SweepState(const Plan& plan);  // `plan` must outlive it.

  // Returns the record that starts a trial, if one can start. The caller writes and applies it before asking
  // again.
  std::optional<Record> next();
  // Applies a report and returns its record, which the caller writes before it responds to the trial.
  // There is no record for an outdated attempt, or for steps after the last one.
  std::optional<Record> judge(std::uint32_t trial, std::uint32_t attempt, Report report, double time);
  void apply(const Record& record);
  Directive directive(std::uint32_t trial, std::uint32_t attempt) const;

  // Returns the reason why no more trials start, or an empty string.
  const std::string& closed() const { return closed_; }
  // Returns whether no trial is running and none will start.
  bool over() const { return running() == 0 && (idle_ || wanted() == 0); }
  // Returns the note for the close record of a sweep that is over.
  std::string end_reason() const;
  // Returns an upper bound on the number of trials that could run now.
  std::uint32_t wanted() const;
  std::uint64_t max_trials() const;  // Returns 0 if the number is unlimited or unknown.
  bool repeats_combinations() const { return proposer_.is_exhausted(); }

  const std::vector<TrialState>& trials() const { return trials_; }
  // Returns the trials that population-based training has stopped because of the last end record.
  const std::vector<std::uint32_t>& last_replaced() const { return last_replaced_; }
  Progress progress(std::uint32_t trial) const;
  // Returns the source of the metric that most trials with a result used.
  Source usual_source() const { return usual_source_; }
  const std::vector<std::string>& names() const { return names_; }  // Returns the names of the metrics.
  // Returns the trial's ranking value of each objective, or NaN.
  std::vector<double> objectives(const TrialState& trial) const;
  // With repeats, it returns the first trial of the best point.
  const TrialState* best() const;
  // Describes the first read of another trial's file, or is empty. After one, the sweep has no winner.
  const std::string& sharing() const { return sharing_; }
  const TrialState* winner() const { return sharing_.empty() ? best() : nullptr; }
  Repeats repeats(const TrialState& trial) const { return repeats_of(plan_, trials_, trial.number); }
  const CodeHistory& code() const { return code_; }
  std::vector<std::uint32_t> pareto_front() const { return pareto_.front(); }
  std::vector<std::uint32_t> winning_front() const {
    return sharing_.empty() ? pareto_front() : std::vector<std::uint32_t>();
  }
  std::uint32_t running() const { return count(TrialStatus::running); }
  std::uint32_t count(TrialStatus status) const { return counts_[static_cast<int>(status)]; }

 private:
  using Ranked = std::pair<double, std::uint32_t>;  // A loss and a trial. Ties go to the earlier trial.

  // sweep_state.cpp starts trials.
  Record restart(std::uint32_t trial, std::int64_t until) const;
  std::optional<Record> next_new_trial();
  std::optional<Record> next_in_population(const Population& population);
  bool has_proof_of_health() const;
  void start(const Record& record);
  void add_trial(const Record& record);
  void add_prior(const Record& record);
  void reopen(const Record& record);
  void stand(TrialState& trial, TrialStatus status);

  // trial_reports.cpp judges their reports.
  Verdict report(const Record& record, std::optional<Verdict> written);
  void store_metrics(TrialState& trial, const Metrics& metrics);
  void store_best_metrics(TrialState& trial, const Record& record, bool late) const;
  Verdict decide(const TrialState& trial, TrialHistory& history);
  void check_target(const TrialState& trial, double value);
  double ranking_value(const TrialState& trial) const;
  void rank(TrialState& trial, double value);

  // trial_endings.cpp ends them.
  void end(const Record& record);
  std::string missing_objective(const TrialState& trial) const;
  void retry_or_fail(TrialState& trial, Ending ending);
  void conclude(TrialState& trial, TrialStatus status);
  void resume_stopped_repeats(const TrialState& trial);
  void count_source(const TrialState& trial);
  void notify_searcher(const TrialState& trial);
  void notify_population(TrialState& trial);

  const Plan& plan_;
  Proposer proposer_;
  std::unique_ptr<Rule> rule_;
  std::optional<Population> population_;
  std::vector<std::uint32_t> last_replaced_;
  ParetoRanks pareto_;
  CodeHistory code_;
  std::string sharing_;
  std::vector<TrialState> trials_;
  std::unordered_map<std::uint32_t, TrialHistory> histories_;  // Of the trials that may run again.
  std::set<Ranked> open_ranking_;                              // Of the same trials.
  std::optional<Ranked> final_best_;                           // Of all other trials.
  std::deque<std::uint32_t> again_;                            // The waiting trials, in order.
  std::vector<std::string> names_;
  std::unordered_map<std::string, std::uint16_t> name_indexes_;
  std::string closed_;
  std::uint32_t run_cap_;
  std::uint32_t target_trial_ = 0;                 // The trial that reached the target.
  std::int64_t full_length_ = 0;                   // The steps of the latest trial that completed by itself.
  std::map<Source, std::uint32_t> source_counts_;  // It has every source that was reported.
  Source usual_source_ = Source::none;
  // Until a trial has a result, failures are counted. After too many, only the trials up to `first_wave_` can
  // prove that the program works.
  bool has_result_ = false;
  std::uint32_t early_failures_ = 0, first_wave_ = 0;
  bool decided_ = false;  // The rule already knows about the next start.
  bool idle_ = false;     // next() found nothing, and nothing has happened since.
  std::uint32_t counts_[std::size(kTrialStatuses)] = {};
};

}  // namespace troupe::sweep
