// The progress of a sweep for display, and a reader that derives it from the journal in another process.
//
// Thread: one at a time.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "actors/sweep/state/sweep_state.h"
#include "troupe/record_file.h"

namespace troupe::sweep {

struct View {
  struct Row {
    std::uint32_t trial = 0;
    std::int64_t step = 0, until = 0;
    double last = 0, best = 0;  // NaN if there is none. `best` is the value that ranks the trial.
    std::vector<double> curve;  // The latest values of the metric.
    std::string parameters;
  };
  std::vector<Row> running;
  Row best;  // Its trial is 0 if there is none.
  std::uint32_t begun = 0, complete = 0, stopped = 0, paused = 0, failed = 0, waiting = 0;
  std::uint32_t timed_out = 0, diverged = 0;  // `failed` includes them.
  std::uint64_t max_trials = 0;               // It is 0 if the number is unlimited or unknown.
  std::uint32_t busy_workers = 0;
  std::vector<std::uint32_t> overdue_workers;  // The driver must cancel them.
  std::uint32_t wanted = 0;                    // The number of trials that could run now.
  std::string closed;
  std::string error;      // The reason why the sweep cannot continue now.
  bool has_lent = false;  // Some trials have their files on other nodes.
  bool over = false;
  std::vector<std::string> update;  // Failures and notices since the last view.

  bool has_repeats = false;  // Complete trials are then no result, unless all of one point are.

  bool has_no_result() const {
    return best.trial == 0 && (has_repeats || (failed > 0 && complete + stopped == 0));
  }
};

// The last values of the metric of running trials.
class Curves {
 public:
  void add(const Plan& plan, const Record& report);
  void end(std::uint32_t trial) { values_.erase(trial); }
  std::vector<double> last(std::uint32_t trial) const;

 private:
  std::map<std::uint32_t, std::vector<double>> values_;
};

View view_of(const Plan& plan, const SweepState& state, const Curves& curves);
std::string show(const Parameters& parameters);   // Returns, for example, "lr=0.1 layers=2".
std::string brief(const Parameters& parameters);  // Like show(), with fewer digits.

// Reads the journal of a sweep that others may be writing. Errors: NotFound, InvalidArgument, Failure.
class JournalReader {
 public:
  explicit JournalReader(const std::string& directory);
  void read_new_records();  // Reads the records that were appended since the last call.
  const Plan& plan() const { return *plan_; }
  const PlanSource& source() const { return source_; }
  const SweepState& state() const { return *state_; }
  const std::vector<Record>& priors() const { return priors_; }  // Returns the results of a warm start.
  View view() const { return view_of(*plan_, *state_, curves_); }

 private:
  void take(const Record& record);

  RecordFollower journal_;
  PlanSource source_;
  std::unique_ptr<Plan> plan_;
  std::unique_ptr<SweepState> state_;
  Curves curves_;
  std::vector<Record> priors_;
};

}  // namespace troupe::sweep
