// Notices when the metric's name stands for different quantities in one trial: in different kinds of lines or
// calls, in several places of a line, under different headings, or in several runs such as folds. Ranking by
// the best value would then pick whichever quantity looks best.
//
// It is pure. The reader of a trial's reports owns it, and one thread at a time may use it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "actors/sweep/metrics/headings.h"
#include "actors/sweep/metrics/readings.h"

namespace troupe::sweep {

// One occurrence of the metric.
struct Occurrence {
  Source source = Source::none;  // It is `none` for a printed value that is never the metric.
  std::string shape;             // Occurrences with the same source and shape are of one kind.
  double value = 0;
  std::string origin;  // The line or the call.
  // Within a kind, these tell runs apart.
  std::optional<Counter> counter = {};
  std::string run = {}, indexes = {};
  bool has_own_step = false;  // Another value with the same counter is then a different quantity.
};

class RivalReadings {
 public:
  explicit RivalReadings(const Plan& plan) : plan_(plan) {}  // `plan` must outlive it.

  void add(Occurrence occurrence);
  Headings& headings() { return headings_; }
  bool has_kind(Source source, const std::string& shape) const;
  // Returns a warning that shows the readings, or an empty string if they all give the same result. A logged
  // value has no rivals among printed ones.
  std::string warning(Source chosen) const;

 private:
  struct Kind {
    Occurrence best, last;
    std::optional<Occurrence> previous = {};      // The one before `last`.
    std::optional<Occurrence> of_other_run = {};  // The end of the first run, if there are several.
  };
  static bool starts_run(const Kind& kind, const Occurrence& next);
  bool was_reported(double value, Source source) const;  // As the best or the last value of a kind.

  const Plan& plan_;
  std::vector<Kind> kinds_;
  Headings headings_;
};

}  // namespace troupe::sweep
