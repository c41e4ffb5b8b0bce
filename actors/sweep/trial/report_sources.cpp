#include "actors/sweep/trial/report_sources.h"

#include <filesystem>

namespace troupe::sweep {
namespace {

constexpr std::chrono::seconds kSearchInterval{1};

Attempt attempt_of(const Plan& plan, const std::string& directory, const Assignment& trial) {
  std::error_code error;
  bool has_files =
      trial.progress.checkpoint.step > 0 && !std::filesystem::is_empty(directory + "/files", error);
  return {plan.parameters(trial.trial, trial.at), trial.until, trial.progress, has_files, trial.usual_source};
}

}  // namespace

ReportSources::ReportSources(const Plan& plan, const std::string& directory, const Assignment& trial,
                             Link& link)
    : results_path_(directory + "/results.jsonl"),
      reader_(plan, attempt_of(plan, directory, trial),
              {[&link](Report report) { link.report(std::move(report)); },
               [&link](const std::string& text) { link.notice(text); },
               [this](const std::string& path) { event_files_.watch(path, false); }}),
      next_search_(std::chrono::steady_clock::now() + kSearchInterval) {
  bool has_run = trial.attempt > 1 || trial.progress.checkpoint.step > 0;
  if (has_run) std::filesystem::remove(results_path_);
  if (!plan.metric.name.empty()) event_files_.watch(directory + "/files", has_run);
}

void ReportSources::read_results() {
  if (!results_.is_open()) results_.open(results_path_, std::ios::binary);
  if (!results_.is_open()) return;
  results_.clear();
  char bytes[1 << 16];
  while (results_.read(bytes, sizeof bytes).gcount() > 0)
    reader_.results({bytes, static_cast<std::size_t>(results_.gcount())});
}

void ReportSources::read_event_files(bool searches) {
  if (searches) event_files_.find_new_files();
  event_files_.read(std::bind_front(&ReportReader::tensorboard_scalar, &reader_));
}

// A logger announces itself in the results file before the program prints anything that it should override.
void ReportSources::output(std::string_view text) {
  read_results();
  reader_.output(text);
}

void ReportSources::poll() {
  read_results();
  auto now = std::chrono::steady_clock::now();
  bool searches = now >= next_search_;
  if (searches) next_search_ = now + kSearchInterval;
  read_event_files(searches);
}

void ReportSources::end(bool exited_normally) {
  read_results();
  read_event_files(true);
  reader_.end(exited_normally);
}

}  // namespace troupe::sweep
