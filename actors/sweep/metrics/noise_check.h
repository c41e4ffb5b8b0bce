// Notices when a trial reports so often, and with so much noise, that its best value is a lucky one.
//
// It is pure. The controller owns it, and one thread at a time may use it.
#pragma once

#include <deque>
#include <map>
#include <string>

#include "actors/sweep/state/record.h"

namespace troupe::sweep {

class NoiseCheck {
 public:
  void add(const Plan& plan, const Record& report);
  // Forgets the trial. Returns a warning that shows its readings, or an empty string.
  std::string end(const Plan& plan, std::uint32_t trial);

 private:
  struct Series {
    std::deque<double> latest, around_best;
    double best = NAN;
    std::int64_t best_step = 0;
    std::size_t since_best = 0;  // The number of reports.
  };
  std::map<std::uint32_t, Series> running_;
};

}  // namespace troupe::sweep
