// Collects the report of one run, handles its malformed records, and shows its progress.
//
// The run owns the object and uses it from one thread. Errors: InvalidArgument for a failed function, for a
// malformed record in strict mode, or if no record is usable; Failure if the file for bad records cannot be
// written; Cancelled.
#pragma once

#include <chrono>
#include <cstdint>
#include <fstream>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "actors/data/steps/block.h"
#include "troupe/data.h"
#include "troupe/text.h"

namespace troupe::data {

// What a run has found, apart from its records.
struct RunHistory {
  Report report;
  struct PieceStart {
    std::size_t file = 0;
    std::uint64_t line = 0;
    bool has_whole_files = false;  // Each of its rows is the next file.
  };
  std::vector<std::string> files;
  std::unordered_map<std::uint64_t, PieceStart> pieces;  // By Origin::piece.
  std::vector<double> seconds;  // That the tasks have spent on each step of the report.
  std::set<std::string> warnings;
  std::set<OpenedFile> opened_files;
  std::map<std::size_t, std::string> field_names;  // Of the first record of each step in the report.
  bool has_failures = false;
  std::string bad_records_path;
};

class ReportBuilder {
 public:
  // With `earlier`, this run continues where another one has left off.
  ReportBuilder(const detail::Settings& settings, std::function<void(const Report&)> on_progress,
                RunHistory earlier = {});

  Report& report() { return history_.report; }
  const Report& report() const { return history_.report; }
  RunHistory& history() { return history_; }
  const RunHistory& history() const { return history_; }
  // `group` has the files of a piece of whole files.
  void add_piece(std::uint64_t id, const File& file, const std::vector<File>& group,
                 std::uint64_t first_line);
  std::string describe(Origin origin, std::string_view separator = ":") const;  // "PATH:LINE"
  std::string describe_first(const Selection& rows) const;                      // It reads their first block.
  BrokenRecord locate(const BadRecord& record) const;
  void set_readers(std::size_t readers) { readers_ = readers; }

  void announce(const std::string& line);  // Prints only if the caller shows no progress itself.
  void warn(const std::string& line) { status_.print(line); }
  void warn_once(const std::string& line);
  // Takes the warnings, opened files and bad records. Throws if a function has failed, unless that is
  // allowed.
  void add_results(const Block& block);
  void tick();  // Waiting code calls this regularly.
  void finish();
  // Throws if the share of the records that have not been dropped is too small.
  void check_kept_fraction(double kept) const;

 private:
  using Clock = std::chrono::steady_clock;
  void show(bool is_end);
  void open_bad_records();
  void add_malformed(const BadRecord& bad);
  [[noreturn]] void fail_for(const StepFailure& failure) const;

  const detail::Settings settings_;
  std::int64_t bad_blocks_ = 0;
  std::ofstream bad_records_;
  std::function<void(const Report&)> on_progress_;
  RunHistory history_;
  std::size_t readers_ = 1;
  Clock::time_point began_ = Clock::now();
  Clock::time_point shown_ = began_;
  Clock::time_point logged_ = began_;
  text::StatusLine status_;
};

[[noreturn]] void fail_all_malformed(const BrokenRecord& first);

}  // namespace troupe::data
