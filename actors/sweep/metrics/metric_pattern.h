// The user's regular expression for the metric (`troupe.metric_pattern`), in PCRE2 syntax.
//
// The reader of a trial's reports owns it, and one thread at a time may use it.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace troupe::sweep {

class MetricPattern {
 public:
  struct Match {
    double value = 0;
    std::optional<double> step;
  };

  // The metric is the group named `value`, or else the only group besides one named `step`. Throws
  // InvalidArgument.
  explicit MetricPattern(const std::string& expression);
  // Returns the last match in the line whose value is a number.
  std::optional<Match> find(std::string_view line) const;

 private:
  struct Compiled;
  std::shared_ptr<Compiled> compiled_;
};

}  // namespace troupe::sweep
