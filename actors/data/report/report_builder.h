// Collects the report of one run, handles its malformed records, and shows its progress.
//
// The run owns the object and uses it from one thread. Errors: InvalidArgument for a malformed record in
// strict mode or if no record is usable; Failure if the file for bad records cannot be written; Cancelled.
#pragma once

#include <chrono>
#include <cstdint>
#include <fstream>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "actors/data/steps/block.h"
#include "troupe/data.h"
#include "troupe/text.h"

namespace troupe::data {

class ReportBuilder {
 public:
  ReportBuilder(const detail::Settings& settings, std::function<void(const Report&)> on_progress);

  Report& report() { return report_; }
  const Report& report() const { return report_; }
  std::uint32_t add_file(const std::string& path);          // Returns its number for Origin::file.
  std::string describe(Origin origin) const;                // "PATH from line N"
  void add_malformed(Origin origin, BrokenRecord& record);  // Sets its file and line.
  void set_readers(std::size_t readers) { readers_ = readers; }

  void announce(const std::string& line);  // Prints only if the caller shows no progress itself.
  void warn(const std::string& line) { status_.print(line); }
  void warn_once(const std::vector<std::string>& lines) {
    for (const std::string& line : lines)
      if (warnings_.insert(line).second) warn(line);
  }
  void tick();  // Waiting code calls this regularly.
  void finish();

 private:
  using Clock = std::chrono::steady_clock;
  void show(bool is_end);

  bool is_strict_;
  std::string bad_records_path_;
  std::ofstream bad_records_;
  std::function<void(const Report&)> on_progress_;
  Report report_;
  std::vector<std::string> files_;
  std::set<std::string> warnings_;
  std::size_t readers_ = 1;
  Clock::time_point began_ = Clock::now();
  Clock::time_point shown_ = began_;
  Clock::time_point logged_ = began_;
  text::StatusLine status_;
};

[[noreturn]] void fail_all_malformed(const BrokenRecord& first);

}  // namespace troupe::data
