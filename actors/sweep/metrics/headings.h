// Notices when the text between the readings of a metric divides them into sections, such as the results for
// two splits. It knows no words: a training loop repeats its text between all readings, and headings differ.
//
// It is pure. The reader of a trial's reports owns it, and one thread at a time may use it.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::sweep {

class Headings {
 public:
  struct Reading {
    double value = 0;
    std::string origin;
  };

  void add_text(std::string_view line);  // The line does not have the metric.
  // `shows_progress` means that the reading has a counter, so that it continues the earlier ones.
  void add_reading(Reading reading, bool shows_progress);
  // Returns two successive readings in different sections, or none.
  std::vector<Reading> divided() const;

 private:
  struct Boundary {
    Reading before, after;
  };
  using Lines = std::map<std::string, std::string>;  // By their text without digits.

  Lines gap_, previous_gap_;    // The lines since the last reading, and those between the last two.
  std::set<std::string> seen_;  // The lines before the last reading.
  std::optional<Reading> last_;
  std::map<std::string, Boundary> unrepeated_;  // The lines that have occurred once, between two readings.
  std::optional<Boundary> alternation_;         // Each of its readings follows a line that the other lacks.
};

}  // namespace troupe::sweep
