// Reads the output, the results file and the TensorBoard files of a running trial, and sends its reports.
//
// The runner of the trial owns it, and one thread at a time may use it. It throws what Link throws.
#pragma once

#include <chrono>
#include <fstream>
#include <string>

#include "actors/sweep/metrics/event_files.h"
#include "actors/sweep/metrics/report_reader.h"
#include "actors/sweep/trial/link.h"

namespace troupe::sweep {

class ReportSources {
 public:
  // `directory` is the trial's own. It must be constructed before the trial's process starts.
  ReportSources(const Plan& plan, const std::string& directory, const Assignment& trial, Link& link);

  void output(std::string_view text);
  void poll();  // Reads what was appended to the files.
  void end(bool exited_normally);
  bool has_reported() const { return reader_.has_reported(); }
  const std::string& failure() const { return reader_.failure(); }

 private:
  void read_results();
  void read_event_files(bool searches);

  std::string results_path_;
  std::ifstream results_;
  EventFiles event_files_;
  ReportReader reader_;
  std::chrono::steady_clock::time_point next_search_;
};

}  // namespace troupe::sweep
