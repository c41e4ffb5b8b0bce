// Turns everything that a trial prints and logs into reports. The sweep's metric comes from one source, the
// most trusted one that the trial uses (see Source). While a more trusted source is expected, reports are
// held back.
//
// It is pure. The runner of the trial owns it, and one thread at a time may use it.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "actors/sweep/metrics/metric_pattern.h"
#include "actors/sweep/metrics/pending_metrics.h"
#include "actors/sweep/metrics/report_series.h"
#include "actors/sweep/metrics/rival_readings.h"

namespace troupe::sweep {

class ReportReader {
 public:
  struct Callbacks {
    std::function<void(Report)> on_report;
    std::function<void(const std::string&)> on_notice = [](const std::string&) {};      // For the user.
    std::function<void(const std::string&)> on_event_file = [](const std::string&) {};  // A TensorBoard path.
  };

  // `plan` must outlive it. Throws InvalidArgument for an invalid metric_pattern.
  ReportReader(const Plan& plan, Attempt attempt, Callbacks callbacks);
  ReportReader(const ReportReader&) = delete;
  ReportReader& operator=(const ReportReader&) = delete;

  // These take pieces of any size.
  void output(std::string_view text);
  void results(std::string_view text);
  // `run` is the name of the event file's directory.
  void tensorboard_scalar(const std::string& run, const std::string& tag, double value, std::int64_t step);
  // Delivers the remaining reports. Those that were held back count only if the program exited normally.
  void end(bool exited_normally);
  bool has_reported() const { return active_ != Source::none; }
  // Returns why the program declared its latest run failed, or an empty string.
  const std::string& failure() const { return failure_; }

 private:
  struct Line {
    Readings readings;
    std::string text;
  };
  void segment(std::string_view text, bool ends_line);
  Readings read_output(const std::string& line);
  void redraw_bar(Readings readings, const std::string& text);
  void commit_bar();
  void take_printed(const Readings& readings, std::string_view line);
  bool starts_step(const Readings& readings) const;
  void take_logged(const Readings& readings, const std::string& origin);
  void drop_summary(const Readings& successor);
  void offer_logged(const Readings& readings, const std::string& origin);
  void offer(const Readings& readings, Source source, const std::string& origin);
  Report other_metrics(Source source) const;
  bool holds_back(Source source) const;
  void deliver(Source source);

  const Plan& plan_;
  Attempt attempt_;
  Callbacks callbacks_;
  std::optional<MetricPattern> pattern_;
  std::string output_, results_;  // The unfinished lines.
  bool after_return_ = false;     // The unfinished line of output ends with a carriage return.
  bool overwrites_ = false;       // It replaces visible text.
  int object_lines_ = 0;          // The remaining lines of a printed object that spans several lines.
  std::optional<Line> bar_;       // The latest drawing of a progress bar that shows the metric.
  // A heading such as "Epoch 3" labels only the next report, but covers all rivals up to the next heading.
  std::optional<Counter> header_, header_of_rivals_;
  std::string run_;  // The last printed label such as "fold 2".
  std::string table_section_;
  int loggers_ = 0;  // The number of times that the sweep's W&B run was started.
  PendingMetrics printed_, logged_;
  std::set<std::string> logged_names_;
  std::map<Source, ReportSeries> series_;
  std::map<Source, std::string> runs_;  // The TensorBoard run that each source reads.
  std::string failure_;
  Source active_ = Source::none, announced_ = Source::none;
  RivalReadings rivals_;
  std::optional<Readings> summary_;  // W&B's summary counts only with its final value.
  bool has_counter_ = false;
};

}  // namespace troupe::sweep
