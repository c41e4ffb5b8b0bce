// Numbers the reports from one source in one attempt of a trial, and thins them when there are very many. The
// best report, and the last ones that rank the trial, are never dropped.
//
// It is pure. The reader of a trial's reports owns it, and one thread at a time may use it.
#pragma once

#include <deque>
#include <optional>
#include <vector>

#include "actors/sweep/metrics/readings.h"

namespace troupe::sweep {

// Describes the attempt whose reports are read.
struct Attempt {
  Parameters parameters = {};
  std::int64_t until = 0;
  Progress progress = {};
  bool has_files = false;  // The trial's directory is not empty, so it may contain a checkpoint.
  Source usual_source = Source::none;
};

class ReportSeries {
 public:
  // `plan` and `attempt` must outlive it.
  ReportSeries(const Plan& plan, const Attempt& attempt) : plan_(plan), attempt_(attempt) {}

  // `header` is a counter from an earlier line. Returns whether the report was kept now, rather than thinned.
  bool add(Report report, double value, std::optional<Counter> counter, const std::optional<Counter>& header);
  // Keeps the best and the last of the thinned reports. No more reports may be added.
  void finish();
  std::int64_t step() const { return step_; }  // Returns the step of the last report.
  std::optional<double> label() const { return label_; }
  std::vector<Report> take() { return is_undecided_ ? std::vector<Report>() : std::exchange(kept_, {}); }

 private:
  void start(const std::optional<Counter>& counter);
  std::int64_t steps_before(const std::optional<Counter>& counter) const;
  void keep_thinned();
  bool is_due(const Report& report, double value) const;

  const Plan& plan_;
  const Attempt& attempt_;
  std::int64_t count_ = 0, step_ = 0, offset_ = 0;
  bool counts_reports_ = false;  // The program's counter does not set the step.
  // Without a counter, only the number of reports tells whether a resumed trial loaded its checkpoint.
  bool is_undecided_ = false;
  std::optional<double> label_, previous_label_;
  double value_ = 0, best_loss_ = HUGE_VAL;
  std::optional<Report> thinned_best_;
  std::deque<std::pair<Report, bool>> thinned_last_;  // Each tells whether it was the best so far.
  std::vector<Report> kept_;
};

}  // namespace troupe::sweep
